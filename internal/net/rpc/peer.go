package rpc

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"sync/atomic"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/base/clock"
)

// A peer is a Pool's state for one remote node. Its fields are guarded by Pool.mu.
type peer struct {
	node segue.NodeID
	// link is the current connection, or nil.
	link *link
	// busy is closed when the current dial finishes or the current connection ends. It is nil unless Pool.connect
	// is running or scheduled for this peer.
	busy chan struct{}
	// err is why there is no connection; no dial begins before retryAt.
	err     error
	retryAt time.Time
	backoff clock.Backoff
}

// A link is a connection in a Pool.
type link struct {
	conn    *Conn
	relayed bool
	version uint32 // the negotiated protocol version, or 0 if unknown
	stop    context.CancelFunc
	users   atomic.Int64 // requests in progress
	used    atomic.Int64 // when the last request ended, in Unix nanoseconds
}

// usable reports whether requests can still be sent.
func (l *link) usable() bool {
	select {
	case <-l.conn.Done():
		return false
	default:
		return true
	}
}

func (l *link) release() {
	l.used.Store(time.Now().UnixNano())
	l.users.Add(-1)
}

// idle reports whether l was not used for d.
func (l *link) idle(now time.Time, d time.Duration) bool {
	return l.users.Load() == 0 && now.Sub(time.Unix(0, l.used.Load())) >= d
}

// connect dials r and runs the connection until it ends.
func (p *Pool) connect(ctx context.Context, r *peer) {
	begin := time.Now()
	log := p.cfg.Logger.With(slog.String("node", r.node.String()))

	l, err := p.dial(ctx, r.node)
	if err != nil {
		log.LogAttrs(ctx, slog.LevelDebug, "node is unreachable", slog.Any("error", err))
		p.ended(r, time.Now(), 0, err)

		return
	}

	run, stop := context.WithCancel(ctx)
	defer stop()

	start := time.Now()
	l.stop = stop
	l.used.Store(start.UnixNano())
	p.connected(r, l)
	log.LogAttrs(ctx, slog.LevelDebug, "connected to node")

	err = l.conn.Run(run)
	if err == nil {
		err = errEnded
	}

	p.ended(r, begin, time.Since(start), err)
}

var errEnded = errors.New("the connection is closed")

func (p *Pool) dial(ctx context.Context, node segue.NodeID) (*link, error) {
	ctx, cancel := context.WithTimeout(ctx, p.cfg.DialTimeout)
	defer cancel()

	nc, err := p.cfg.Dial(ctx, node)
	if err != nil {
		return nil, fmt.Errorf("dial: %w", err)
	}

	conn, err := NewConn(nc, p.cfg.Conn)
	if err != nil {
		return nil, errors.Join(err, nc.Close())
	}

	l := &link{conn: conn}
	if r, ok := nc.(Relayed); ok {
		_, l.relayed = r.Relay()
	}

	if v, ok := nc.(interface{ Version() uint32 }); ok {
		l.version = v.Version()
	}

	return l, nil
}

// connected publishes l and wakes the requests that wait for it.
func (p *Pool) connected(r *peer, l *link) {
	p.mu.Lock()
	defer p.mu.Unlock()

	close(r.busy)

	r.link, r.busy = l, make(chan struct{}) // Pool.ended closes the new channel
}

// ended records a failed dial or the end of a connection. The next dial is allowed one backoff delay after from. A
// connection that outlasted a quarter of MinBackoff resets the backoff, so that a link which is often reset still renews a lease.
func (p *Pool) ended(r *peer, from time.Time, lasted time.Duration, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()

	if lasted > p.cfg.MinBackoff/4 {
		r.backoff.Reset()
	}

	delay := r.backoff.Next()
	wait := min(delay+rand.N(delay/4+1), p.cfg.MaxBackoff)
	r.link = nil
	r.err = err
	r.retryAt = from.Add(wait)

	close(r.busy)

	r.busy = nil
}
