//go:build !linux || race

package transport

import "net"

// withRawIO changes nothing here. The race detector learns of synchronization through sockets only
// from ordinary system calls.
func withRawIO(conn net.Conn) net.Conn { return conn }
