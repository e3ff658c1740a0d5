//go:build !linux

package httpapi

import (
	"net"
	"time"
)

// drainAcceptQueue and hasUnreadInput are implemented only on Linux. Elsewhere, a request that arrives just as the server stops may
// be dropped.
func drainAcceptQueue(net.Listener) []net.Conn { return nil }

func hasUnreadInput(net.Conn) bool { return false }

// DetectPeerLoss does nothing, because only Linux has TCP_USER_TIMEOUT.
func DetectPeerLoss(net.Conn, time.Duration) {}
