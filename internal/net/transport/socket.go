package transport

import (
	"context"
	"net"
	"time"
)

// A Network opens the sockets of a [Transport]. Tests have one in memory.
type Network interface {
	// Listen opens a stream listener on "host:port".
	Listen(addr string) (net.Listener, error)
	// Dial connects to a listener before ctx ends.
	Dial(ctx context.Context, addr string) (net.Conn, error)
}

// system is the Network of the operating system.
type system struct{}

// Listen opens a TCP listener.
func (system) Listen(addr string) (net.Listener, error) {
	a, err := net.ResolveTCPAddr("tcp", addr)
	if err != nil {
		return nil, err
	}

	return net.ListenTCP("tcp", a)
}

// Dial opens a TCP connection.
func (system) Dial(ctx context.Context, addr string) (net.Conn, error) {
	return new(net.Dialer).DialContext(ctx, "tcp", addr)
}

// Keepalive probes of idle connections, and the timeouts that detect an unreachable peer.
const (
	keepAliveIdle     = 5 * time.Second
	keepAliveInterval = time.Second
	keepAliveCount    = 3
	userTimeout       = 2 * time.Second // the limit for unacknowledged data, on systems that support it
)

// tune sets the socket options of a TCP connection. It does nothing for other types of connection.
func tune(conn net.Conn) error {
	c, ok := conn.(*net.TCPConn)
	if !ok {
		return nil
	}

	if err := c.SetNoDelay(true); err != nil {
		return err
	}

	err := c.SetKeepAliveConfig(net.KeepAliveConfig{
		Enable: true, Idle: keepAliveIdle, Interval: keepAliveInterval, Count: keepAliveCount,
	})
	if err != nil {
		return err
	}

	return setUserTimeout(c, userTimeout)
}
