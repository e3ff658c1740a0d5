package differential_test

import (
	"errors"
	"io"
	"net"
	"os"
	"sync/atomic"
	"time"
)

// A socket has one simulated connection for each direction, to add the methods of a [net.TCPConn] that net/http looks for.
type socket struct {
	net.Conn

	out net.Conn
}

func (s socket) Write(p []byte) (int, error) { return s.out.Write(p) }

func (s socket) ReadFrom(r io.Reader) (int64, error) { return io.Copy(s.out, r) }

func (s socket) CloseWrite() error { return s.out.Close() }

func (s socket) Close() error { return errors.Join(s.Conn.Close(), s.out.Close()) }

func (s socket) SetWriteDeadline(t time.Time) error {
	s.out.SetWriteDeadline(t) // fails after CloseWrite

	return nil
}

func (s socket) SetDeadline(t time.Time) error {
	return errors.Join(s.SetReadDeadline(t), s.SetWriteDeadline(t))
}

// A recordConn writes nothing after a failed write. A TLS client would answer the next record with an alert, and for that wait
// on a mutex that its writer holds, which stops the simulated clock.
type recordConn struct {
	net.Conn

	failure error // guarded by the mutex of the tls.Conn
}

func (c *recordConn) Write(p []byte) (n int, err error) {
	if c.failure == nil {
		n, c.failure = c.Conn.Write(p)
	}

	return n, c.failure
}

// A watchedConn records missed read deadlines and failed writes, of which net/http may not tell the handler.
type watchedConn struct {
	net.Conn

	failures    *journal
	interrupted atomic.Bool // the server ends its own read with a deadline in the distant past
}

func (c *watchedConn) SetReadDeadline(t time.Time) error {
	c.interrupted.Store(!t.IsZero() && t.Before(c.failures.began))

	return c.Conn.SetReadDeadline(t)
}

func (c *watchedConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	if errors.Is(err, os.ErrDeadlineExceeded) && !c.interrupted.Load() {
		c.failures.note(topicRead, err.Error())
	}

	return n, err
}

func (c *watchedConn) Write(p []byte) (int, error) {
	n, err := c.Conn.Write(p)
	if err != nil {
		c.failures.note(topicWrite, err.Error())
	}

	return n, err
}
