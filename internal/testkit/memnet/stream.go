package memnet

import (
	"errors"
	"io"
	"net"
	"net/netip"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
)

// Limits of streams.
const (
	// StreamBuffer is the number of bytes that one direction of a connection holds. Writes block when it is full.
	StreamBuffer = 64 << 10
	// Backlog is the number of connections that wait to be accepted; more are
	// refused.
	Backlog = 128
)

// A Listener accepts the connections that are dialed to its address. It implements [net.Listener].
type Listener struct {
	host    *Host
	addr    netip.AddrPort
	backlog chan *Conn
	done    chan struct{}
	once    sync.Once
}

// Accept waits for a connection.
func (l *Listener) Accept() (net.Conn, error) {
	select {
	case <-l.done:
		return nil, opError("accept", "tcp", netip.AddrPort{}, l.addr, net.ErrClosed)
	default:
	}

	select {
	case c := <-l.backlog:
		return c, nil
	case <-l.done:
		return nil, opError("accept", "tcp", netip.AddrPort{}, l.addr, net.ErrClosed)
	}
}

// Close stops the listener and resets the connections that were not accepted.
func (l *Listener) Close() error {
	if !l.shut() {
		return opError("close", "tcp", netip.AddrPort{}, l.addr, net.ErrClosed)
	}

	return nil
}

// shut closes the listener and reports whether it was open.
func (l *Listener) shut() (first bool) {
	l.once.Do(func() {
		first = true

		l.host.net.mu.Lock()

		if l.host.listeners[l.addr.Port()] == l {
			delete(l.host.listeners, l.addr.Port())
		}

		l.host.net.mu.Unlock()
		close(l.done) // the listener is unregistered, so no dial can add to the backlog any more

		for {
			select {
			case c := <-l.backlog:
				c.abort()
			default:
				return
			}
		}
	})

	return first
}

// Addr returns the address of the listener, a *[net.TCPAddr].
func (l *Listener) Addr() net.Addr { return net.TCPAddrFromAddrPort(l.addr) }

// A Conn is one end of a connection. It implements [net.Conn].
type Conn struct {
	net           *Network
	local, remote netip.AddrPort
	in, out       *pipe
	hello         *hello      // shared by both ends
	spoke         atomic.Bool // the dialer has written; always true at the accepting end
	heldSince     time.Time   // see [Network.ExpireAfter]; guarded by the lock of the network
}

// hello holds the dialed port and the dialer's first write, by which filters such as that of [Network.CutWhere]
// select connections.
type hello struct {
	port  uint16
	first []byte // guarded by the lock of the network
}

// newConns returns the dialing and the accepting end of a connection.
func newConns(n *Network, dialer, listener netip.AddrPort) (near, far *Conn) {
	there := newPipe()
	back := newPipe()
	hello := &hello{port: listener.Port()}

	near = &Conn{net: n, local: dialer, remote: listener, in: back, out: there, hello: hello}
	far = &Conn{net: n, local: listener, remote: dialer, in: there, out: back, hello: hello}
	far.spoke.Store(true)

	return near, far
}

// Read reads the data that has arrived, and blocks if there is none.
func (c *Conn) Read(b []byte) (int, error) {
	n, err := c.in.read(b)
	if err != nil && !errors.Is(err, io.EOF) {
		err = opError("read", "tcp", c.local, c.remote, err)
	}

	return n, err
}

// Write writes all of b, and blocks while the buffer is full.
func (c *Conn) Write(b []byte) (int, error) {
	if !c.spoke.Swap(true) {
		c.net.introduce(c, b)
	}

	if tap := c.net.tap.Load(); tap != nil { // hello.first needs no lock: it is constant after the dialer's first write
		(*tap)(Way{From: c.local.Addr(), To: c.remote.Addr(), Port: c.hello.port, First: c.hello.first}, len(b))
	}

	way := direction{c.local.Addr(), c.remote.Addr()}

	n, err := c.out.write(b, c.net.latency(way)+c.net.retransmissions(way))
	if err != nil {
		err = opError("write", "tcp", c.local, c.remote, err)
	}

	return n, err
}

// Close ends both directions: the peer reads what is in flight and then EOF.
func (c *Conn) Close() error {
	c.net.forget(c)

	first := c.in.closeReader()
	c.out.closeWriter(nil)

	if !first {
		return opError("close", "tcp", c.local, c.remote, net.ErrClosed)
	}

	return nil
}

// abort ends both directions: the peer loses what is in flight and reads a
// reset.
func (c *Conn) abort() {
	c.net.forget(c)
	c.in.closeReader()
	c.out.closeWriter(syscall.ECONNRESET)
}

// LocalAddr returns the address of this end, a *[net.TCPAddr].
func (c *Conn) LocalAddr() net.Addr { return net.TCPAddrFromAddrPort(c.local) }

// RemoteAddr returns the address of the other end, a *[net.TCPAddr].
func (c *Conn) RemoteAddr() net.Addr { return net.TCPAddrFromAddrPort(c.remote) }

// SetDeadline ends the waits of Read and Write at t.
func (c *Conn) SetDeadline(t time.Time) error {
	return errors.Join(c.SetReadDeadline(t), c.SetWriteDeadline(t))
}

// SetReadDeadline ends the wait of Read at t.
func (c *Conn) SetReadDeadline(t time.Time) error {
	if !c.in.setReadDeadline(t) {
		return opError("set", "tcp", c.local, c.remote, net.ErrClosed)
	}

	return nil
}

// SetWriteDeadline ends the wait of Write at t.
func (c *Conn) SetWriteDeadline(t time.Time) error {
	if !c.out.setWriteDeadline(t) {
		return opError("set", "tcp", c.local, c.remote, net.ErrClosed)
	}

	return nil
}
