//go:build !linux

package httpapi

import "net"

// takeLast and asked are implemented only on Linux. Elsewhere, a request that arrives just as the server stops may
// be dropped.
func takeLast(net.Listener) []net.Conn { return nil }

func asked(net.Conn) bool { return false }
