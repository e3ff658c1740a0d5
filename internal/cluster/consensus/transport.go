package consensus

import (
	"errors"
	"fmt"
	"net"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/segue-cluster/segue"
)

var errCut = errors.New("raft is stopping")

// A link is Raft's view of the network, in which a peer's address is its ID. It tracks open connections, because
// Raft's shutdown does not wait for inbound ones.
type link struct {
	self     raft.ServerAddress
	listener net.Listener
	dial     func(id segue.NodeID, timeout time.Duration) (net.Conn, error)

	stopped chan struct{} // closed by cut
	closed  chan struct{} // closed by Close
	idle    chan struct{} // closed after cut, once Raft has released all connections

	mu       sync.Mutex // guards the fields below
	conns    map[*conn]struct{}
	accepted int
}

var _ raft.StreamLayer = (*link)(nil)

func newLink(self segue.NodeID, listener net.Listener,
	dial func(id segue.NodeID, timeout time.Duration) (net.Conn, error),
) *link {
	return &link{
		self: address(self), listener: listener, dial: dial,
		stopped: make(chan struct{}), closed: make(chan struct{}), idle: make(chan struct{}),
		conns: map[*conn]struct{}{},
	}
}

// Dial is called by raft.
func (l *link) Dial(to raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	id, err := segue.ParseNodeID(string(to))
	if err != nil {
		return nil, err
	}

	raw, err := l.dial(id, timeout)
	if err != nil {
		return nil, fmt.Errorf("connect to node %s: %w", id, err)
	}

	return l.add(&conn{Conn: raw, link: l, to: to})
}

// reaches reports whether a peer accepts a new connection.
func (l *link) reaches(to raft.ServerAddress) bool {
	c, err := l.Dial(to, ioTimeout)
	if err == nil {
		_ = c.Close()
	}

	return err == nil
}

// Accept is called by raft, in a loop that ends after Close.
func (l *link) Accept() (net.Conn, error) {
	for {
		raw, err := l.listener.Accept()
		if err == nil {
			if c, err := l.add(&conn{Conn: raw, link: l, inbound: true}); err == nil {
				return c, nil
			}

			continue
		}

		select {
		case <-l.stopped:
			<-l.closed // before Close, Raft would retry Accept in a loop

			return nil, net.ErrClosed
		default:
			return nil, err
		}
	}
}

// Close is called by raft when it stops.
func (l *link) Close() error {
	l.cut()
	close(l.closed) // raft calls it once

	return nil
}

// Addr is called by raft to learn its own address.
func (l *link) Addr() net.Addr { return peerAddr(l.self) }

// cut permanently disconnects the node from its peers.
func (l *link) cut() {
	l.mu.Lock()

	select {
	case <-l.stopped:
		l.mu.Unlock()

		return
	default:
		close(l.stopped)
	}

	open := make([]*conn, 0, len(l.conns))
	for c := range l.conns {
		open = append(open, c)
	}

	if len(open) == 0 {
		close(l.idle)
	}
	l.mu.Unlock()

	_ = l.listener.Close()

	for _, c := range open {
		_ = c.Conn.Close()
	}
}

func (l *link) add(c *conn) (net.Conn, error) {
	l.mu.Lock()
	defer l.mu.Unlock()

	select {
	case <-l.stopped:
		return nil, errors.Join(errCut, c.Conn.Close())
	default:
	}

	if c.inbound {
		if l.accepted == maxAccepted {
			return nil, errors.Join(fmt.Errorf("%d connections are already open", maxAccepted), c.Conn.Close())
		}

		l.accepted++
	}

	l.conns[c] = struct{}{}

	return c, nil
}

func (l *link) remove(c *conn) {
	l.mu.Lock()
	defer l.mu.Unlock()

	if _, ok := l.conns[c]; !ok {
		return
	}

	delete(l.conns, c)

	if c.inbound {
		l.accepted--
	}

	select {
	case <-l.stopped:
		if len(l.conns) == 0 {
			close(l.idle)
		}
	default:
	}
}

// dialed returns the peers to which raft holds connections that it has dialed.
func (l *link) dialed() map[raft.ServerAddress]bool {
	l.mu.Lock()
	defer l.mu.Unlock()

	peers := map[raft.ServerAddress]bool{}

	for c := range l.conns {
		if !c.inbound {
			peers[c.to] = true
		}
	}

	return peers
}

// hangUp closes the sockets of the outbound connections that Raft still holds to a peer, and reports whether there
// were any.
func (l *link) hangUp(to raft.ServerAddress) bool {
	var open []*conn

	l.mu.Lock()
	for c := range l.conns {
		if !c.inbound && c.to == to {
			open = append(open, c)
		}
	}
	l.mu.Unlock()

	for _, c := range open {
		_ = c.Conn.Close()
	}

	return len(open) > 0
}

// A conn is a connection that raft holds.
type conn struct {
	net.Conn

	link    *link
	inbound bool
	to      raft.ServerAddress // the dialed peer; empty if inbound
}

// Write sets a deadline for responses to peers. Raft sets deadlines only for its own requests.
func (c *conn) Write(b []byte) (int, error) {
	if c.inbound {
		if err := c.SetWriteDeadline(time.Now().Add(ioTimeout)); err != nil {
			return 0, err
		}
	}

	return c.Conn.Write(b)
}

// Close is called by raft when it does not use the connection any more.
func (c *conn) Close() error {
	c.link.remove(c)

	return c.Conn.Close()
}

// peerAddr is a node id in the form of an address.
type peerAddr raft.ServerAddress

// Network returns "segue".
func (peerAddr) Network() string { return "segue" }

// String returns the node id.
func (a peerAddr) String() string { return string(a) }
