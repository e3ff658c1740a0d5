package transport

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/base/clock"
)

const (
	minAcceptPause = 5 * time.Millisecond
	maxAcceptPause = time.Second

	// Limits on draining a refused connection, which gives the peer time to read the reason.
	lingerTime  = 200 * time.Millisecond
	lingerBytes = 64 << 10
)

// accept takes connections until the port is closed, and starts a goroutine in
// wg for each.
func (t *Transport) accept(ctx context.Context, wg *sync.WaitGroup) {
	backoff := clock.Backoff{Min: minAcceptPause, Max: maxAcceptPause}

	for {
		raw, err := t.listener.Accept()
		if errors.Is(err, net.ErrClosed) {
			return
		}

		if err != nil { // out of file descriptors, for example
			t.reports.acceptFailed(ctx, err)

			if !backoff.Wait(ctx) {
				return
			}

			continue
		}

		backoff.Reset()

		began := time.Now()

		if !t.limiter.take(addressOf(raw.RemoteAddr()), began) {
			abort(raw)
			t.refused(ctx, raw.RemoteAddr(), because(RateLimited, errors.New("too many failures from this address")))

			continue
		}

		s := t.pendingConns.add(raw)
		if s == nil {
			abort(raw)

			return
		}

		wg.Go(func() { t.serveConn(ctx, s, raw, began) })
	}
}

// serveConn authenticates an accepted connection and passes it to the service for its protocol.
func (t *Transport) serveConn(ctx context.Context, s *pendingConn, raw net.Conn, began time.Time) {
	c, serve, err := t.authenticate(ctx, raw, began.Add(t.cfg.HandshakeTimeout))

	if err == nil {
		err = raw.SetDeadline(time.Time{})
	}

	stillOpen := t.pendingConns.remove(s)
	if err != nil || !stillOpen || !t.establish(c) {
		if t.pendingConns.wasEvicted(s) {
			err = because(Crowded, errors.New("evicted as the oldest of too many unauthenticated connections"))
		} else if err == nil {
			err = because(Cancelled, errors.New("this node is stopping"))
		}

		abort(raw)

		if c != nil {
			c.abort()
			serve.cancel()
		}

		t.refused(ctx, raw.RemoteAddr(), err)

		return
	}

	// A cookie rotation may have retired the peer's key since the handshake. [Transport.Recheck] closes such
	// connections, but may have run before this one was registered.
	if _, err := t.cfg.Identity.Peer(c.state()); err != nil {
		c.abort()
	}

	t.limiter.trust(addressOf(raw.RemoteAddr()), time.Now())
	t.cfg.Trace.Accepted(c.proto, c.peer, time.Since(began))
	serve.run(ctx, c)
}

// authenticate performs the TLS handshake and exchanges introductions. The returned connection counts toward
// Config.MaxConns. If a listener serves its protocol, it also has a slot reserved in that listener's backlog.
func (t *Transport) authenticate(ctx context.Context, raw net.Conn, deadline time.Time) (*Conn, service, error) {
	err := errors.Join(tune(raw), raw.SetDeadline(deadline))
	if err != nil {
		return nil, service{}, because(Gone, err)
	}

	conn := tls.Server(withRawIO(raw), t.cfg.Identity.Server(t.cfg.Protocols...))
	if err := conn.HandshakeContext(ctx); err != nil {
		err = explain(err)
		linger(raw, err)

		return nil, service{}, fmt.Errorf("handshake: %w", err)
	}

	node, err := t.cfg.Identity.Peer(conn.ConnectionState())
	if err != nil {
		return nil, service{}, fmt.Errorf("handshake: %w", err)
	}

	peer, err := readIntro(conn)
	if err != nil {
		err = explain(err)

		if reasonOf(err) == BadIntro && writeRefusal(conn, fmt.Errorf("%w: %w", segue.ErrBadRequest, err)) == nil {
			linger(raw, err)
		}

		return nil, service{}, fmt.Errorf("node %s: %w", node, err)
	}

	own := t.cfg.Intro()
	c := newConn(conn, conn.ConnectionState().NegotiatedProtocol, own, peer)

	serve, err := t.authorize(c, own, node)
	if err == nil {
		err = writeIntro(conn, own)
		if err == nil {
			return c, serve, nil
		}

		c.released()
		serve.cancel()

		return nil, service{}, fmt.Errorf("node %s: %w", node, err)
	}

	if writeRefusal(conn, err) == nil {
		linger(raw, err)
	}

	err = because(Reason(segue.CodeOf(err)), err)

	return nil, service{}, fmt.Errorf("node %s (%s): %w", node, peer.Name, err)
}

// authorize checks the peer's introduction, admits the connection and returns the service for its protocol.
func (t *Transport) authorize(c *Conn, own Intro, certified segue.NodeID) (service, error) {
	if err := agree(own, c.peer, certified, func(peer Intro) error { return t.cfg.Check(c.proto, peer) }); err != nil {
		return service{}, err
	}

	t.mu.Lock()
	serve, ok := t.services[c.proto]
	t.mu.Unlock()

	if !ok {
		return service{}, fmt.Errorf("%w: no handler for protocol %q", segue.ErrUnsupported, c.proto)
	}

	if err := t.admit(c); err != nil {
		return service{}, err
	}

	if err := serve.reserve(); err != nil {
		c.released()

		return service{}, err
	}

	return serve, nil
}

func (s service) reserve() error {
	if s.listener == nil {
		return nil
	}

	return s.listener.reserve()
}

func (s service) cancel() {
	if s.listener != nil {
		s.listener.cancel()
	}
}

func (s service) run(ctx context.Context, c *Conn) {
	if s.listener != nil {
		s.listener.push(c)

		return
	}

	defer c.Close()

	s.handler(ctx, c)
}

// refused traces and logs an inbound connection that was not established.
func (t *Transport) refused(ctx context.Context, remote net.Addr, err error) {
	reason := reasonOf(err)
	t.cfg.Trace.Refused(reason, remote, err)
	t.reports.refused(ctx, reason, remote, err)
}

// linger drains a refused connection so that the peer can read the reason: closing a socket with unread input
// resets it, which discards the data in flight to the peer. It does nothing if the peer will not read a reason.
func linger(raw net.Conn, err error) {
	switch reasonOf(err) {
	case Timeout, Gone, NotTLS, PeerRefused, Cancelled:
		return
	case RateLimited, Crowded, Handshake, BadIntro, Unresolved:
	}

	half, ok := raw.(interface{ CloseWrite() error })
	if !ok || half.CloseWrite() != nil || raw.SetReadDeadline(time.Now().Add(lingerTime)) != nil {
		return
	}

	_, _ = io.CopyN(io.Discard, raw, lingerBytes) // the connection is closed next in any case
}
