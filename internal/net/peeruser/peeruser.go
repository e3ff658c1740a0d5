// Package peeruser finds the user at the other end of a TCP connection within one machine.
package peeruser

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
)

var errNoSocket = errors.New("no open socket of this machine matches it")

// Check returns nil only if the peer's socket belongs to root or to the given user.
func Check(conn *net.TCPConn, user int) error {
	uid, err := owner(unmapped(conn.RemoteAddr()), unmapped(conn.LocalAddr()))
	if err != nil {
		return fmt.Errorf("cannot identify the user of this connection: %w", err)
	}

	if uid != 0 && uid != user {
		return fmt.Errorf("this connection belongs to user %d", uid)
	}

	return nil
}

func unmapped(addr net.Addr) netip.AddrPort {
	tcp, _ := addr.(*net.TCPAddr) // nil yields the zero value, which matches no socket
	ap := tcp.AddrPort()

	return netip.AddrPortFrom(ap.Addr().Unmap(), ap.Port())
}
