package link

import (
	"errors"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/segue-cluster/segue/node/internal/release/traffic/mux"
)

// A hijackedConn is a client's connection that a handler has taken over. Its deadlines act on this node only.
type hijackedConn struct {
	x             *exchange
	in            *input
	out           *output
	local, remote net.Addr

	reads, writes deadline
	closed        atomic.Bool
	readErr       error // guarded by in.lock
}

// Read implements [net.Conn].
func (c *hijackedConn) Read(p []byte) (int, error) {
	c.in.lock.acquire()
	defer c.in.lock.release()

	for {
		expired, err := c.await(&c.reads)

		switch {
		case err != nil:
			return 0, c.opError("read", err)
		case c.readErr != nil || len(p) == 0:
			return 0, c.readErr
		}

		n, end, err := c.in.read(p, opInputEnd, expired)
		if end != nil {
			c.readErr = end.Failure.restore()
		} else if err != nil && !errors.Is(err, mux.ErrCanceled) {
			c.readErr = c.opError("read", err)
		}

		if n > 0 {
			return n, nil
		}
	}
}

// Write implements [net.Conn].
func (c *hijackedConn) Write(p []byte) (int, error) {
	c.out.lock.acquire()
	defer c.out.lock.release()

	for n := 0; ; {
		expired, err := c.await(&c.writes)

		switch {
		case err != nil:
			return n, c.opError("write", err)
		case c.x.writeError() != nil || n == len(p):
			return n, c.x.writeError()
		}

		part := p[n:min(n+maxWrite, len(p))]
		addBytes(c.out, opWrite, part)

		// The connection borrows nothing, so that the handler notices a slow client as early as on a socket.
		if err := c.out.send(false, expired); err == nil {
			n += len(part)
		} else if !errors.Is(err, mux.ErrCanceled) && !c.closed.Load() {
			return n, c.opError("write", err)
		}
	}
}

// await returns a channel that interrupts a read or write, or the reason why none may begin.
func (c *hijackedConn) await(d *deadline) (<-chan struct{}, error) {
	expired, passed := d.channel()

	switch {
	case c.closed.Load():
		return nil, net.ErrClosed
	case passed:
		return nil, os.ErrDeadlineExceeded
	}

	return expired, nil
}

func (c *hijackedConn) opError(op string, err error) error {
	return &net.OpError{Op: op, Net: c.local.Network(), Source: c.local, Addr: c.remote, Err: err}
}

// CloseWrite shuts down the sending side, as on a socket.
func (c *hijackedConn) CloseWrite() error {
	c.out.lock.acquire()
	defer c.out.lock.release()

	c.out.pending = c.out.ops().add(opCloseWrite)

	return c.out.send(false, nil)
}

// Close implements [net.Conn]. The client still gets all that was written.
func (c *hijackedConn) Close() error {
	if c.closed.Swap(true) {
		return c.opError("close", net.ErrClosed)
	}

	c.reads.set(time.Unix(1, 0))
	c.writes.set(time.Unix(1, 0))
	c.x.stream.Signal(newBatch().add(opClosed))
	c.x.stream.Finish(newBatch())

	return nil
}

// LocalAddr implements [net.Conn].
func (c *hijackedConn) LocalAddr() net.Addr { return c.local }

// RemoteAddr implements [net.Conn].
func (c *hijackedConn) RemoteAddr() net.Addr { return c.remote }

// SetDeadline implements [net.Conn].
func (c *hijackedConn) SetDeadline(t time.Time) error {
	return errors.Join(c.SetReadDeadline(t), c.SetWriteDeadline(t))
}

// SetReadDeadline implements [net.Conn].
func (c *hijackedConn) SetReadDeadline(t time.Time) error { return c.setDeadline(&c.reads, t) }

// SetWriteDeadline implements [net.Conn].
func (c *hijackedConn) SetWriteDeadline(t time.Time) error { return c.setDeadline(&c.writes, t) }

func (c *hijackedConn) setDeadline(d *deadline, t time.Time) error {
	if c.closed.Load() {
		return c.opError("set", net.ErrClosed)
	}

	d.set(t)

	return nil
}

// A cancelingReader cancels the request when a read fails, as the buffered reader from net/http's Hijack does.
type cancelingReader struct{ conn *hijackedConn }

// Read implements [io.Reader].
func (r cancelingReader) Read(p []byte) (int, error) {
	n, err := r.conn.Read(p)
	if err != nil {
		r.conn.x.cancel()
	}

	return n, err
}

// A deadline interrupts waits at a time that may change. The zero value has none.
type deadline struct {
	mu      sync.Mutex // guards the fields below
	at      time.Time
	timer   *time.Timer
	expired chan struct{} // nil until a wait begins; a waiter that it wakes checks the time again
}

func (d *deadline) set(at time.Time) {
	d.mu.Lock()
	defer d.mu.Unlock()

	d.at = at

	switch left := time.Until(at); {
	case at.IsZero() || left <= 0:
		if d.timer != nil {
			d.timer.Stop()
		}

		if !at.IsZero() {
			d.wake()
		}
	case d.timer != nil:
		d.timer.Reset(left)
	default:
		d.timer = time.AfterFunc(left, func() {
			d.mu.Lock()
			defer d.mu.Unlock()

			d.wake()
		})
	}
}

// wake interrupts the waits. The caller holds d.mu.
func (d *deadline) wake() {
	if d.expired != nil {
		close(d.expired)
		d.expired = nil
	}
}

// channel returns a channel that is closed at the deadline, and whether that has passed.
func (d *deadline) channel() (expired <-chan struct{}, passed bool) {
	d.mu.Lock()
	defer d.mu.Unlock()

	if d.expired == nil {
		d.expired = make(chan struct{})
	}

	return d.expired, !d.at.IsZero() && !time.Now().Before(d.at)
}
