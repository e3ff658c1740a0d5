package transport

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/segue-cluster/segue"
)

// A Handler serves one connection and returns when it is done with it; the
// connection is closed then. Its context ends when the Transport stops, which
// also closes the connection.
type Handler func(ctx context.Context, c *Conn)

// A Transport is the TLS port of a node. Its methods may be called by several
// goroutines.
type Transport struct {
	cfg          Config
	listener     net.Listener
	limiter      *limiter
	pendingConns *pendingConns
	reports      *reports
	relayedNodes *relayedNodes

	mu       sync.Mutex // guards the fields below
	phase    phase
	services map[string]service
	conns    map[*Conn]struct{} // open inbound connections that were admitted
	dialled  map[*Conn]struct{} // open outbound connections
}

// A service receives the connections of one protocol. Exactly one field is set.
type service struct {
	handler  Handler
	listener *listener
}

type phase uint8

const (
	idle phase = iota
	running
	stopped
)

// New binds the port. It accepts connections once [Transport.Run] is called; a
// Transport that is never run must be closed.
func New(cfg Config) (*Transport, error) {
	if err := cfg.Validate(); err != nil {
		return nil, fmt.Errorf("transport: %w", err)
	}

	cfg = cfg.withDefaults()

	l, err := cfg.Network.Listen(cfg.Bind)
	if err != nil {
		return nil, fmt.Errorf("transport: bind %s: %w", cfg.Bind, err)
	}

	t := &Transport{
		cfg:          cfg,
		listener:     l,
		limiter:      newLimiter(),
		pendingConns: newPendingConns(cfg.MaxUnauthenticated),
		reports:      newReports(cfg.Logger),
		relayedNodes: newRelayedNodes(cfg.Logger),
		conns:        make(map[*Conn]struct{}),
		dialled:      make(map[*Conn]struct{}),
	}
	t.services = map[string]service{Relay: {handler: t.relay}}

	return t, nil
}

// Addr returns the bound address, including the actual port number.
func (t *Transport) Addr() net.Addr { return t.listener.Addr() }

// Handle sets the handler for one of [Config].Protocols. It must be called before Run, once for each protocol.
func (t *Transport) Handle(proto string, h Handler) error {
	if h == nil {
		return fmt.Errorf("transport: the handler of %q is nil", proto)
	}

	return t.serveBy(proto, service{handler: h})
}

// Listen returns a listener for one of [Config].Protocols, in place of a handler. It must be called before Run.
// Accept returns a *[Conn], which the caller must close. Peers are refused with segue.ErrRetry while 64
// connections await Accept, and with segue.ErrStopping once the listener is closed. It is closed when Run ends.
func (t *Transport) Listen(proto string) (net.Listener, error) {
	l := newListener(t.Addr(), DefaultBacklog)
	if err := t.serveBy(proto, service{listener: l}); err != nil {
		return nil, err
	}

	return l, nil
}

func (t *Transport) serveBy(proto string, s service) error {
	t.mu.Lock()
	defer t.mu.Unlock()

	if _, ok := t.services[proto]; ok {
		return fmt.Errorf("transport: protocol %q already has a handler", proto)
	}

	if !slices.Contains(t.cfg.Protocols, proto) {
		return fmt.Errorf("transport: protocol %q is not one of %q", proto, t.cfg.Protocols)
	}

	if t.phase != idle {
		return errors.New("transport: protocols must be set before Run")
	}

	t.services[proto] = s

	return nil
}

// Run serves the port until ctx ends or [Transport.Close] is called. Then it
// closes the port and every connection that it accepted, and returns nil once
// the handlers have returned. It returns an error, and leaves the port closed,
// if a protocol has neither handler nor listener; and an error without effect
// if it was called before.
func (t *Transport) Run(ctx context.Context) error {
	if err := t.start(); err != nil {
		return err
	}

	ctx, cancel := context.WithCancel(ctx)
	defer cancel()

	var wg sync.WaitGroup

	wg.Go(func() {
		<-ctx.Done()
		t.stop()
	})

	t.accept(ctx, &wg)
	cancel()
	wg.Wait()

	return nil
}

// Close closes the port and every connection that was accepted, and makes Run
// return. It may be called more than once.
func (t *Transport) Close() error {
	t.stop()

	return nil
}

// Stats holds the current numbers of inbound connections.
type Stats struct {
	Strangers int // connections that have not finished their introduction
	Conns     int // established connections
}

// Stats counts the connections that were accepted and are open.
func (t *Transport) Stats() Stats {
	t.mu.Lock()
	conns := len(t.conns)
	t.mu.Unlock()

	return Stats{Strangers: t.pendingConns.count(), Conns: conns}
}

// Relayed returns the nodes whose latest dial, within the last two minutes, went through a relay. The order is
// unspecified.
func (t *Transport) Relayed() []segue.NodeID { return t.relayedNodes.all(time.Now()) }

func (t *Transport) start() error {
	t.mu.Lock()

	if t.phase != idle {
		t.mu.Unlock()

		return errors.New("transport: already running or closed")
	}

	var missing []string

	for _, p := range t.cfg.Protocols {
		if _, ok := t.services[p]; !ok {
			missing = append(missing, p)
		}
	}

	t.phase = running
	t.mu.Unlock()

	if len(missing) > 0 {
		t.stop()

		return fmt.Errorf("transport: no handler for protocol %q", missing)
	}

	return nil
}

// stop closes everything. Nothing is admitted afterwards.
func (t *Transport) stop() {
	t.mu.Lock()
	t.phase = stopped

	conns := make([]*Conn, 0, len(t.conns))
	for c := range t.conns {
		conns = append(conns, c)
	}

	var listeners []*listener

	for _, s := range t.services {
		if s.listener != nil {
			listeners = append(listeners, s.listener)
		}
	}

	t.mu.Unlock()

	_ = t.listener.Close()

	t.pendingConns.close()

	for _, l := range listeners {
		_ = l.Close()
	}

	for _, c := range conns {
		c.abort()
	}
}

// admit registers c. It fails if the Transport is not running or has reached MaxConns.
func (t *Transport) admit(c *Conn) error {
	t.mu.Lock()
	defer t.mu.Unlock()

	if t.phase != running {
		return segue.ErrStopping
	}

	if len(t.conns) >= t.cfg.MaxConns {
		return fmt.Errorf("%w: this node has reached its limit of %d connections", segue.ErrRetry, len(t.conns))
	}

	t.conns[c] = struct{}{}
	c.release = t.forget

	return nil
}

// establish marks c as handed to its service. It reports false if c was closed meanwhile, as it is when the
// Transport stops.
func (t *Transport) establish(c *Conn) bool {
	t.mu.Lock()
	defer t.mu.Unlock()

	_, open := t.conns[c]
	c.established = open

	return open
}

// Recheck closes the inbound and outbound connections whose peers Config.Identity no longer authenticates, as
// after a cookie rotation. It returns their number.
func (t *Transport) Recheck() int {
	t.mu.Lock()

	var all []*Conn
	for _, conns := range [...]map[*Conn]struct{}{t.conns, t.dialled} {
		all = slices.AppendSeq(all, maps.Keys(conns))
	}

	t.mu.Unlock()

	closed := 0

	for _, c := range all {
		if _, err := t.cfg.Identity.Peer(c.state()); err != nil {
			c.abort()

			closed++
		}
	}

	return closed
}

// register tracks an outbound connection for Recheck until it is closed.
func (t *Transport) register(c *Conn) {
	t.mu.Lock()
	defer t.mu.Unlock()

	t.dialled[c] = struct{}{}
	c.release = func(c *Conn) {
		t.mu.Lock()
		defer t.mu.Unlock()

		delete(t.dialled, c)
	}
}

// forget undoes admit.
func (t *Transport) forget(c *Conn) {
	t.mu.Lock()
	delete(t.conns, c)
	established := c.established
	t.mu.Unlock()

	if established {
		t.cfg.Trace.Closed(c.proto, c.peer)
	}
}
