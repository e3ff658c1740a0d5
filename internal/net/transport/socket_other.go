//go:build !linux

package transport

import (
	"net"
	"time"
)

// setUserTimeout does nothing: other systems lack TCP_USER_TIMEOUT, and rely on keepalives and retransmission
// limits.
func setUserTimeout(*net.TCPConn, time.Duration) error { return nil }
