//go:build !linux || race

package transport

import "net"

// withRawIO returns conn unchanged. The faster raw system calls of raw_linux.go are for Linux only. Race builds
// avoid them too, because the race detector sees that a socket write precedes a read only in ordinary system
// calls.
func withRawIO(conn net.Conn) net.Conn { return conn }
