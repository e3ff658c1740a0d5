//go:build !linux

package httpapi

import "net"

// drainAcceptQueue and hasUnreadInput are implemented only on Linux. Elsewhere, a request that arrives just as the server stops may
// be dropped.
func drainAcceptQueue(net.Listener) []net.Conn { return nil }

func hasUnreadInput(net.Conn) bool { return false }
