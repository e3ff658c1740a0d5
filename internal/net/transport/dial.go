package transport

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"time"

	"github.com/segue-cluster/segue"
)

// Dial connects to a node at the address that [Config].Resolve knows, for a
// protocol. It takes at most [Config].HandshakeTimeout. Only that node is
// accepted at the other end.
//
// After an error, no protocol data has been sent. The error matches the error of package segue with which the peer
// refused, segue.ErrRetry if no address is known, the Identity's error if the peer is the wrong node,
// syscall.ECONNREFUSED if the address refuses and no relay reaches the node, or the cause of ctx. Dial may be called
// before, during and after Run.
func (t *Transport) Dial(ctx context.Context, node segue.NodeID, proto string) (*Conn, error) {
	if node.IsZero() {
		return nil, fmt.Errorf("dial: %w: the node ID is zero", segue.ErrBadRequest)
	}

	addr, ok := t.cfg.Resolve(node)
	if !ok {
		err := fmt.Errorf("dial node %s: %w: no known address", node, segue.ErrRetry)
		t.cfg.Trace.DialFailed(proto, Unresolved, err)

		return nil, err
	}

	c, err := t.dial(ctx, node, addr, proto)
	if err != nil {
		return nil, fmt.Errorf("dial node %s at %s for %s: %w", node, addr, proto, err)
	}

	return c, nil
}

// DialAddr is like Dial, but accepts any node of the cluster at addr, "host:port". [Conn.Peer] identifies the
// node, which may be this one.
func (t *Transport) DialAddr(ctx context.Context, addr, proto string) (*Conn, error) {
	c, err := t.dial(ctx, segue.NodeID{}, addr, proto)
	if err != nil {
		return nil, fmt.Errorf("dial %s for %s: %w", addr, proto, err)
	}

	return c, nil
}

func (t *Transport) dial(ctx context.Context, node segue.NodeID, addr, proto string) (*Conn, error) {
	began := time.Now()

	limited, cancel := context.WithTimeout(ctx, t.cfg.HandshakeTimeout)
	defer cancel()

	c, err := t.connect(limited, node, addr, proto)
	if err != nil {
		switch {
		case ctx.Err() != nil:
			err = context.Cause(ctx)
		case limited.Err() != nil:
			err = because(Timeout, fmt.Errorf("no response within %v: %w", t.cfg.HandshakeTimeout, limited.Err()))
		}

		t.cfg.Trace.DialFailed(proto, reasonOf(err), err)

		return nil, err
	}

	t.register(c)

	// A cookie rotation may have retired the peer's key since the handshake. [Transport.Recheck] closes such
	// connections, but may have run before this one was registered.
	if _, err := t.cfg.Identity.Peer(c.state()); err != nil {
		c.abort()
		t.cfg.Trace.DialFailed(proto, reasonOf(err), err)

		return nil, fmt.Errorf("handshake: %w", err)
	}

	t.cfg.Trace.Dialled(proto, c.peer, time.Since(began))

	return c, nil
}

func (t *Transport) connect(ctx context.Context, node segue.NodeID, addr, proto string) (*Conn, error) {
	dialled := time.Now()

	raw, err := t.reach(ctx, node, addr, proto)
	if err != nil {
		return nil, because(Gone, err)
	}

	var c *Conn

	began := time.Now()

	err = during(ctx, raw, func() error {
		c, err = t.introduce(ctx, raw, node, proto)

		return err
	})

	_, relayed := raw.(tunnel)
	if !relayed && !node.IsZero() && time.Since(began) >= slowHandshake {
		t.relayedNodes.slow.add(node, time.Now())
	}

	failed := func(err error) {
		if !node.IsZero() && proto != Relay { // other connections have no choice of route
			t.relayedNodes.resets.note(node, relayed, dialled, time.Now(), err)
		}
	}

	if err != nil {
		failed(err)

		_ = raw.Close()

		return nil, err
	}

	c.failed = failed

	return c, nil
}

// during calls f, and interrupts its reads and writes of raw if ctx ends. Otherwise it sets no deadline.
func during(ctx context.Context, raw net.Conn, f func() error) error {
	stop := context.AfterFunc(ctx, func() {
		_ = raw.SetDeadline(time.Unix(1, 0))
	})

	if err := f(); err != nil {
		stop()

		return err
	}

	if !stop() {
		return context.Cause(ctx)
	}

	return nil
}

// introduce performs the dialer's side of the TLS handshake and of the exchange of introductions.
func (t *Transport) introduce(ctx context.Context, raw net.Conn, node segue.NodeID, proto string) (*Conn, error) {
	if err := tune(raw); err != nil {
		return nil, because(Gone, err)
	}

	conn := tls.Client(withRawIO(raw), t.cfg.Identity.Client(node, proto))
	if err := conn.HandshakeContext(ctx); err != nil {
		err = explain(err)
		linger(raw, err)

		return nil, fmt.Errorf("handshake: %w", err)
	}

	certified, err := t.cfg.Identity.Peer(conn.ConnectionState())
	if err != nil {
		return nil, fmt.Errorf("handshake: %w", err)
	}

	own := t.cfg.Intro()
	if err := writeIntro(conn, own); err != nil {
		return nil, err
	}

	peer, err := readIntro(conn)
	if err != nil {
		return nil, explain(err)
	}

	if err := agree(own, peer, certified, func(peer Intro) error { return t.cfg.Check(proto, peer) }); err != nil {
		return nil, because(Reason(segue.CodeOf(err)), err)
	}

	return newConn(conn, proto, own, peer), nil
}
