package bench

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/node"
)

// The releases of the nodes.
const (
	oldRelease = "1.0.0"
	newRelease = "1.0.1"
	// The convertingRelease has schema version 2 of the shopping cart kind, so a rollout to it converts every
	// cart.
	convertingRelease = "1.1.0"
	// The guestRelease runs on guests: nodes that only send calls. No rollout targets it, so guests own no shards.
	guestRelease = "0.0.1"
)

const (
	anyPort      = "127.0.0.1:0"
	readyTimeout = 60 * time.Second
)

// nodes is the set of nodes that run inside this program. It is not safe for concurrent use.
type nodes struct {
	cookie   string
	workload workload
	seed     string                  // address of an external node to join, or ""
	failed   context.CancelCauseFunc // called when a node exits unexpectedly
	wg       sync.WaitGroup
	all      []*member
}

// A member is a node that runs inside this program.
type member struct {
	*node.Node

	stop     context.CancelFunc
	stopping atomic.Bool // set when the node's exit is expected
	ended    chan struct{}
}

// inCluster calls f with an empty cluster, and stops its nodes afterwards. The context of f is canceled if a node
// exits unexpectedly.
func (b *bench) inCluster(ctx context.Context, f func(ctx context.Context, c *nodes) error) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)

	c := &nodes{cookie: b.cookie, workload: plainCarts, failed: cancel}
	defer c.end()

	if err := f(ctx, c); err != nil {
		return errors.Join(err, context.Cause(ctx))
	}

	return nil
}

// start starts a node that forms a cluster of expect nodes, or joins the existing cluster if expect is 0. It waits
// until the node serves.
func (c *nodes) start(ctx context.Context, release string, expect int) (*member, error) {
	cfg := node.Config{
		App: "bench", Release: release, Name: fmt.Sprintf("n%d", len(c.all)), Bind: anyPort, Data: anyPort, Admin: anyPort,
		Expect: expect, CookieFile: c.cookie, Kinds: c.workload.kinds(release), PackIdle: true, Volatile: true,
	}

	if c.seed != "" {
		cfg.Join = []string{c.seed}
	}

	n, err := node.New(cfg)
	if err != nil {
		return nil, err
	}

	running, stop := context.WithCancel(context.WithoutCancel(ctx))
	m := &member{Node: n, stop: stop, ended: make(chan struct{})}
	c.all = append(c.all, m)

	c.wg.Go(func() {
		defer close(m.ended)

		if err := n.Run(running); err != nil || !m.stopping.Load() {
			c.failed(errors.Join(fmt.Errorf("node %s exited unexpectedly", n.Name()), err))
		}
	})

	return m, m.ready(ctx)
}

// ready waits until calls through a node are answered.
func (m *member) ready(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, readyTimeout)
	defer cancel()

	_, err := node.Ask[total](ctx, m.Node, addressOf(0), "get", nil)
	if err != nil && !errors.Is(err, segue.ErrNotFound) { // the process need not exist yet
		return fmt.Errorf("node %s is not ready: %w", m.Name(), err)
	}

	return nil
}

// end stops the nodes, newest first. Each hands its shards to the nodes that still run. The oldest node stops last
// and alone, so it does not wait for a handoff.
func (c *nodes) end() {
	for _, m := range slices.Backward(c.all) {
		m.stopping.Store(true)
		m.stop()
		<-m.ended
	}

	c.wg.Wait()
}

// fill creates n processes of about size bytes each.
func (c *nodes) fill(ctx context.Context, n, size int) error { return c.fillKind(ctx, kind, n, size) }

func (c *nodes) fillKind(ctx context.Context, kind string, n, size int) error {
	return each(ctx, DefaultRemote, n, func(ctx context.Context, i int) error {
		_, err := node.Call[struct{}](ctx, c.all[0].Node, addressIn(kind, i), fill{Number: int64(i), Size: int64(size)})

		return err
	})
}

// each calls f for 0 to n-1 on the given number of goroutines, and stops at the first error.
func each(ctx context.Context, callers, n int, f func(ctx context.Context, i int) error) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)

	var wg sync.WaitGroup

	for c := range callers {
		wg.Go(func() {
			for i := c; i < n && ctx.Err() == nil; i += callers {
				if err := f(ctx, i); err != nil {
					cancel(err)
				}
			}
		})
	}

	wg.Wait()

	return context.Cause(ctx)
}
