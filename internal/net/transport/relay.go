package transport

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"syscall"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/base/clock"
	"github.com/segue-cluster/segue/internal/wire"
)

// Relay is the protocol by which a node asks another to forward a connection to a node that it cannot reach
// itself. Every Transport serves it. The name is part of the wire format.
const Relay = "segue-relay/1"

const (
	// A node that does not accept a connection within this time is also dialed through relays. It is longer than a
	// round trip around the world, and leaves most of the dial timeout for the relays.
	headStart = 500 * time.Millisecond

	// The number of relays that are tried at once. In a partial partition, some may not reach the node either; the
	// next dial may try others.
	maxRelays = 3

	// After a node was reached through a relay, dials to it skip headStart and try relays at once for this long.
	// The RPC pool redials relayed connections more often than this, so its redials do not wait for headStart.
	relayedTTL = 2 * time.Minute

	// A link that loses packets may accept a connection at once. If its handshake then takes slowHandshake, the relays get the
	// head start for slowTTL.
	slowHandshake = 4 * headStart
	slowTTL       = time.Minute

	// They also get it after maxResets successive connections were reset within shortLife of their dials. The count restarts
	// after resetTTL without a reset, which is longer than shortLife plus the longest backoff of the RPC pool.
	maxResets = 3
	shortLife = 2 * time.Second
	resetTTL  = 5 * time.Second

	// A refusal comes from a firewall or, more often, from the host of a node that has exited. Relays have
	// refusalTimeout to show that it was a firewall. If none does, further refusals are final for refusalTTL, so that
	// redials of a dead node stay cheap.
	refusalTimeout = 3 * headStart
	refusalTTL     = time.Second

	// How long one direction of a relayed connection may outlive the other.
	halfCloseTimeout = 5 * time.Second
)

// relayRequest is the payload of the Request frame that opens a Relay connection. The relay either sends an empty
// Answer frame and forwards all later bytes, or sends a Refuse frame and closes. It is part of the wire format.
type relayRequest struct {
	Node segue.NodeID      `msgpack:"node"`
	Ext  map[string][]byte `msgpack:"ext,omitempty"`
}

// relayAnswer is the payload of the Answer frame. It is part of the wire format.
type relayAnswer struct {
	Ext map[string][]byte `msgpack:"ext,omitempty"`
}

// A tunnel is a connection to a node through a relay, which sees only TLS ciphertext.
type tunnel struct {
	*Conn
}

// Close closes the tunnel like a plain socket: at once, without a TLS close notification.
func (t tunnel) Close() error {
	t.abort()

	return nil
}

// reach opens a stream to a node at addr, through a relay if the direct route fails.
func (t *Transport) reach(ctx context.Context, node segue.NodeID, addr, proto string) (net.Conn, error) {
	if node.IsZero() || proto == Relay {
		return t.cfg.Network.Dial(ctx, addr)
	}

	raw, err := t.direct(ctx, node, addr)

	switch {
	case err == nil, ctx.Err() != nil:
	case errors.Is(err, syscall.ECONNREFUSED):
		raw, err = t.afterRefusal(ctx, node, addr, err)
	default:
		raw, err = t.dialAnyRoute(ctx, node, addr)
	}

	if err == nil {
		t.relayedNodes.note(node, raw, time.Now())
	}

	return raw, err
}

// direct tries only the direct route, for at most headStart. It fails at once if the node was recently reached
// through a relay, or if relays have the head start.
func (t *Transport) direct(ctx context.Context, node segue.NodeID, addr string) (net.Conn, error) {
	if now := time.Now(); t.relayedNodes.due(node, now) || t.relayedNodes.preferred(node, now) {
		return nil, errNoHeadStart
	}

	ctx, cancel := context.WithTimeout(ctx, headStart)
	defer cancel()

	return t.cfg.Network.Dial(ctx, addr)
}

var errNoHeadStart = errors.New("a direct connection to the node failed recently")

// afterRefusal tries the relays for a node whose address refused a connection. It returns the refusal if they fail.
func (t *Transport) afterRefusal(ctx context.Context, node segue.NodeID, addr string, refusal error) (net.Conn, error) {
	if t.relayedNodes.down.has(node, time.Now()) {
		return nil, refusal
	}

	limited, cancel := context.WithTimeout(ctx, refusalTimeout)
	defer cancel()

	raw, err := t.dialAnyRoute(limited, node, addr)
	if err != nil {
		if ctx.Err() == nil {
			t.relayedNodes.down.add(node, time.Now())
		}

		return nil, refusal
	}

	if _, relayed := raw.(tunnel); relayed {
		if again, err := t.direct(ctx, node, addr); err == nil { // the node has restarted since the refusal
			_ = raw.Close()
			raw = again
		}
	}

	return raw, nil
}

// dialAnyRoute races the direct route against the relays.
func (t *Transport) dialAnyRoute(ctx context.Context, node segue.NodeID, addr string) (net.Conn, error) {
	relays := t.cfg.Relays(node)

	ways := []func(context.Context) (net.Conn, error){
		func(ctx context.Context) (net.Conn, error) {
			if len(relays) > 0 && t.relayedNodes.preferred(node, time.Now()) {
				clock.Pause(ctx, headStart)
			}

			return t.cfg.Network.Dial(ctx, addr)
		},
	}

	for _, relay := range relays[:min(len(relays), maxRelays)] {
		ways = append(ways, func(ctx context.Context) (net.Conn, error) { return t.through(ctx, relay, node) })
	}

	return first(ctx, ways)
}

// through opens a tunnel to a node.
func (t *Transport) through(ctx context.Context, relay, node segue.NodeID) (net.Conn, error) {
	c, err := t.Dial(ctx, relay, Relay)
	if err != nil {
		return nil, err
	}

	err = during(ctx, c, func() error {
		if err := writeFrame(c, wire.Request, &relayRequest{Node: node}); err != nil {
			return err
		}

		return readFrame(c, wire.Answer, new(relayAnswer))
	})
	if err != nil {
		c.abort()

		return nil, fmt.Errorf("through node %s: %w", relay, err)
	}

	return tunnel{c}, nil
}

// first runs all dial functions concurrently and returns the first connection, or the error of ways[0] if all
// fail. It cancels the remaining dials and waits for them.
func first(ctx context.Context, ways []func(context.Context) (net.Conn, error)) (net.Conn, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()

	var (
		wg    sync.WaitGroup
		mu    sync.Mutex // guards the variables below
		won   net.Conn
		cause error // the error of ways[0]
	)

	for i, way := range ways {
		wg.Go(func() {
			raw, err := way(ctx)

			mu.Lock()
			defer mu.Unlock()

			switch {
			case err != nil && i == 0:
				cause = err
			case err != nil:
			case won != nil:
				_ = raw.Close()
			default:
				won = raw

				cancel()
			}
		})
	}

	wg.Wait()

	if won == nil {
		return nil, cause
	}

	return won, nil
}

// relay serves the protocol Relay.
func (t *Transport) relay(ctx context.Context, c *Conn) {
	onward, err := t.onward(ctx, c)
	if err != nil {
		_ = writeRefusal(c, err) // an error means that the peer is gone

		return
	}

	hangUp := func() { _ = onward.Close() }
	defer hangUp()

	stop := context.AfterFunc(ctx, hangUp)
	defer stop()

	var wg sync.WaitGroup

	wg.Go(func() { pass(onward, c) })
	pass(c, onward)
	wg.Wait()
}

// onward connects to the node that the peer asks for.
func (t *Transport) onward(ctx context.Context, c *Conn) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, t.cfg.HandshakeTimeout)
	defer cancel()

	var asked relayRequest
	if err := during(ctx, c, func() error { return readFrame(c, wire.Request, &asked) }); err != nil {
		return nil, fmt.Errorf("%w: %w", segue.ErrBadRequest, err)
	}

	addr, ok := t.cfg.Resolve(asked.Node)
	if !ok {
		return nil, fmt.Errorf("%w: no known address for node %s", segue.ErrRetry, asked.Node)
	}

	raw, err := t.cfg.Network.Dial(ctx, addr)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", segue.ErrRetry, err)
	}

	err = during(ctx, c, func() error { return errors.Join(tune(raw), writeFrame(c, wire.Answer, &relayAnswer{})) })
	if err != nil {
		return nil, errors.Join(err, raw.Close())
	}

	return raw, nil
}

// pass copies one direction until it ends, and then gives the other direction halfCloseTimeout to finish.
func pass(to, from net.Conn) {
	_, _ = io.Copy(to, from) // errors are treated like EOF

	if half, ok := to.(interface{ CloseWrite() error }); ok {
		_ = half.CloseWrite() // if this fails, the deadline below ends the connection
	}

	for _, c := range [...]net.Conn{to, from} {
		_ = c.SetDeadline(time.Now().Add(halfCloseTimeout))
	}
}
