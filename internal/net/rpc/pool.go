package rpc

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"sync"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/base/clock"
	"github.com/segue-cluster/segue/internal/wire"
)

// Defaults of [PoolConfig].
const (
	DefaultDialTimeout = 5 * time.Second
	DefaultMinBackoff  = 100 * time.Millisecond
	DefaultMaxBackoff  = 2 * time.Second
	DefaultIdleTimeout = 5 * time.Minute
)

// PoolConfig holds the parameters of a [Pool]. The zero value of an optional
// field selects the default named in its comment.
type PoolConfig struct {
	// Dial connects to a node. It runs on a goroutine of the pool and must return when ctx ends. A [Relayed]
	// connection is replaced within a quarter of IdleTimeout, in case the direct route works again. Required.
	Dial func(ctx context.Context, node segue.NodeID) (net.Conn, error)

	// Conn holds the parameters of the connections.
	Conn Config

	// DialTimeout bounds one call of Dial. Default [DefaultDialTimeout].
	DialTimeout time.Duration

	// MinBackoff is the initial delay before a redial. It counts from the failure of a dial, or from the start of
	// a dial whose connection lasted at most MaxBackoff. It doubles with each consecutive failure, with up to 25%
	// of jitter added. Default [DefaultMinBackoff].
	MinBackoff time.Duration

	// MaxBackoff is the longest delay before a redial. Default [DefaultMaxBackoff], or MinBackoff if that is longer.
	MaxBackoff time.Duration

	// IdleTimeout is the time without requests after which a connection is
	// closed, give or take a quarter of it. Default [DefaultIdleTimeout].
	IdleTimeout time.Duration

	// Logger receives records about connections. Default: discard.
	Logger *slog.Logger
}

// Validate reports every problem of c at once.
func (c PoolConfig) Validate() error {
	errs := []error{c.Conn.Validate()}

	if c.Dial == nil {
		errs = append(errs, errors.New("dial is required"))
	}

	for _, d := range []struct {
		name  string
		value time.Duration
	}{
		{"dial timeout", c.DialTimeout},
		{"min backoff", c.MinBackoff},
		{"max backoff", c.MaxBackoff},
		{"idle timeout", c.IdleTimeout},
	} {
		if d.value < 0 {
			errs = append(errs, fmt.Errorf("%s %v is negative", d.name, d.value))
		}
	}

	if d := c.withDefaults(); d.MinBackoff > d.MaxBackoff {
		errs = append(errs, fmt.Errorf("min backoff %v is longer than max backoff %v", d.MinBackoff, d.MaxBackoff))
	}

	return errors.Join(errs...)
}

func (c PoolConfig) withDefaults() PoolConfig {
	c.DialTimeout = or(c.DialTimeout, DefaultDialTimeout)
	c.MinBackoff = or(c.MinBackoff, DefaultMinBackoff)
	c.MaxBackoff = or(c.MaxBackoff, max(DefaultMaxBackoff, c.MinBackoff))
	c.IdleTimeout = or(c.IdleTimeout, DefaultIdleTimeout)

	if c.Logger == nil {
		c.Logger = slog.New(slog.DiscardHandler)
	}

	if c.Conn.Logger == nil {
		c.Conn.Logger = c.Logger
	}

	return c
}

// A Pool sends requests to nodes, over one connection each, which it dials on demand. It is safe for concurrent
// use.
type Pool struct {
	cfg  PoolConfig
	wake chan struct{} // capacity 1: starts is not empty
	done chan struct{} // closed when the pool stops

	mu     sync.Mutex // guards the fields below, and those of each peer
	closed bool       // done is closed
	peers  map[segue.NodeID]*peer
	starts []*peer // peers that Run has yet to dial
	// retired holds the relayed connections that get no new requests. sweep closes each once it is idle.
	retired map[*link]segue.NodeID
}

// Relayed is implemented by connections that may go through another node.
type Relayed interface {
	// Relay returns the node through which the connection goes, if it does.
	Relay() (node segue.NodeID, ok bool)
}

// NewPool returns a pool without connections. Requests wait until [Pool.Run]
// is called.
func NewPool(cfg PoolConfig) (*Pool, error) {
	if err := cfg.Validate(); err != nil {
		return nil, fmt.Errorf("rpc: %w", err)
	}

	return &Pool{
		cfg: cfg.withDefaults(), wake: make(chan struct{}, 1), done: make(chan struct{}),
		peers: make(map[segue.NodeID]*peer), retired: make(map[*link]segue.NodeID),
	}, nil
}

// Run dials and keeps connections until ctx ends. It then stops them, returns
// after the last goroutine has ended, and returns nil. Run is called once.
func (p *Pool) Run(ctx context.Context) error {
	var wg sync.WaitGroup

	sweep := time.NewTicker(max(p.cfg.IdleTimeout/4, time.Millisecond))
	defer sweep.Stop()

	for ctx.Err() == nil {
		select {
		case <-ctx.Done():
		case <-p.wake:
			for _, peer := range p.takeStarts() {
				wg.Go(func() { p.connect(ctx, peer) })
			}
		case now := <-sweep.C:
			p.sweep(now)
		}
	}

	p.mu.Lock()
	p.closed = true
	close(p.done)
	p.mu.Unlock()

	wg.Wait()

	return nil
}

// Do sends a request to node and waits for its reply, as [Conn.Do] does. It dials if necessary. If the dial fails,
// or the backoff after an earlier failure has not passed, it returns at once with an error that matches
// [segue.ErrRetry] and the cause.
func (p *Pool) Do(
	ctx context.Context, until time.Time, node segue.NodeID, t wire.FrameType, body []byte,
) (rt wire.FrameType, reply []byte, err error) {
	return p.DoAs(ctx, until, node, t, func(uint32) ([]byte, error) { return body, nil })
}

// DoAs is [Pool.Do] with a body that depends on the negotiated protocol version, which is 0 if unknown.
func (p *Pool) DoAs(
	ctx context.Context, until time.Time, node segue.NodeID, t wire.FrameType, encode func(version uint32) ([]byte, error),
) (rt wire.FrameType, reply []byte, err error) {
	l, err := p.acquire(ctx, until, node)
	if err != nil {
		return 0, nil, err
	}
	defer l.release()

	body, err := encode(l.version)
	if err != nil {
		return 0, nil, err
	}

	return l.conn.Do(ctx, until, t, body)
}

// Connect dials node in the background, so that later requests need not wait. It does nothing if the pool is
// already connected to node or is backing off.
func (p *Pool) Connect(node segue.NodeID) {
	p.mu.Lock()
	defer p.mu.Unlock()

	if !p.closed {
		p.start(node)
	}
}

// HangUp closes the connections to a node that is not expected to answer. Pending requests fail as on a broken
// connection, and the next request dials again.
func (p *Pool) HangUp(node segue.NodeID) {
	p.mu.Lock()
	defer p.mu.Unlock()

	if r := p.peers[node]; r != nil && r.link != nil {
		r.link.stop()
		r.link = nil // r.busy remains until the connection has ended
	}

	for l, to := range p.retired {
		if to == node {
			l.stop()
		}
	}
}

// acquire returns a connection to node that stays open until it is released,
// unless it fails.
func (p *Pool) acquire(ctx context.Context, until time.Time, node segue.NodeID) (*link, error) {
	for {
		l, wait, err := p.lookup(node)
		if l != nil {
			return l, nil
		}

		if err != nil {
			return nil, fmt.Errorf("%w: node %v: %w", segue.ErrRetry, node, err)
		}

		if err := await(ctx, until, wait, p.done); err != nil {
			return nil, fmt.Errorf("%w: node %v: %w", segue.ErrRetry, node, err)
		}
	}
}

// lookup returns one of three things: the connection to node, a channel to wait on before the next lookup, or the
// reason why there is no connection.
func (p *Pool) lookup(node segue.NodeID) (l *link, wait <-chan struct{}, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()

	if p.closed {
		return nil, nil, segue.ErrStopping
	}

	switch r := p.start(node); {
	case r.link != nil && r.link.usable():
		r.link.users.Add(1)

		return r.link, nil, nil
	case r.busy != nil:
		return nil, r.busy, nil
	default:
		return nil, nil, r.err
	}
}

// start schedules a dial, unless the node is connected, being dialed or in backoff. The caller holds p.mu.
func (p *Pool) start(node segue.NodeID) *peer {
	r, ok := p.peers[node]
	if !ok {
		r = &peer{node: node, backoff: clock.Backoff{Min: p.cfg.MinBackoff, Max: p.cfg.MaxBackoff}}
		p.peers[node] = r
	}

	if r.busy == nil && !time.Now().Before(r.retryAt) {
		r.busy = make(chan struct{})
		p.starts = append(p.starts, r)

		signal(p.wake)
	}

	return r
}

func (p *Pool) takeStarts() []*peer {
	p.mu.Lock()
	defer p.mu.Unlock()

	starts := p.starts
	p.starts = nil

	return starts
}

// sweep closes idle connections, forgets unused peers and retires relayed connections.
func (p *Pool) sweep(now time.Time) {
	p.mu.Lock()
	defer p.mu.Unlock()

	for l := range p.retired {
		if l.idle(now, 0) || !l.usable() {
			l.stop()
			delete(p.retired, l)
		}
	}

	for node, r := range p.peers {
		switch {
		case r.link != nil && r.link.relayed:
			p.retired[r.link] = node
			delete(p.peers, node) // the next request dials again
		case r.link != nil:
			if r.link.idle(now, p.cfg.IdleTimeout) {
				r.link.stop()

				r.link = nil // r.busy remains until the connection has ended
			}
		case r.busy == nil && now.After(r.retryAt):
			delete(p.peers, node)
		}
	}
}
