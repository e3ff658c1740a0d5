package peeruser_test

import (
	"net"
	"os"
	"testing"

	"github.com/segue-cluster/segue/internal/net/peeruser"
)

// connect returns both ends of a connection to a new listener.
func connect(t *testing.T, addr string, dial func(addr string) (net.Conn, error)) (client net.Conn, server *net.TCPConn) {
	t.Helper()

	ln, err := new(net.ListenConfig).Listen(t.Context(), "tcp", addr)
	if err != nil {
		t.Fatal(err)
	}
	defer ln.Close()

	client, err = dial(ln.Addr().String())
	if err != nil {
		t.Fatal(err)
	}

	t.Cleanup(func() { client.Close() })

	accepted, err := ln.Accept()
	if err != nil {
		t.Fatal(err)
	}

	t.Cleanup(func() { accepted.Close() })

	return client, accepted.(*net.TCPConn)
}

func loopbacks(t *testing.T) []string {
	t.Helper()

	ln, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "[::1]:0")
	if err != nil { // the machine has no IPv6
		return []string{"127.0.0.1:0"}
	}
	defer ln.Close()

	return []string{"127.0.0.1:0", "[::1]:0"}
}

func TestOwnUserPassesOnlyWhileItsSocketIsOpen(t *testing.T) { // not parallel: a child process holds the socket until its exec
	for _, addr := range loopbacks(t) {
		client, server := connect(t, addr, func(addr string) (net.Conn, error) { return new(net.Dialer).DialContext(t.Context(), "tcp", addr) })
		if err := peeruser.Check(server, os.Geteuid()); err != nil {
			t.Errorf("%s, open: %v", addr, err)
		}

		client.(*net.TCPConn).CloseWrite()

		if err := peeruser.Check(server, os.Geteuid()); err != nil {
			t.Errorf("%s, half closed: %v", addr, err)
		}

		client.Close()

		if peeruser.Check(server, os.Geteuid()) == nil {
			t.Errorf("%s: a closed socket has passed", addr)
		}
	}
}
