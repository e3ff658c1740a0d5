package node_test

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/testkit/testcluster"
	"github.com/segue-cluster/segue/node"
)

// repeat runs a function in a loop on several goroutines, until the returned function is called
// or the test ends or fails. Each run gets a different number, and is never interrupted.
func (c *nodes) repeat(callers int, pause time.Duration, run func(i int)) (stop func()) {
	var (
		wg      sync.WaitGroup
		stopped atomic.Bool
	)

	for first := range callers {
		wg.Go(func() {
			for i := first; !stopped.Load() && !c.tb.Failed(); i += callers {
				run(i)
				time.Sleep(pause) // simulated time advances only while all callers are blocked
			}
		})
	}

	stop = func() {
		stopped.Store(true)
		wg.Wait()
	}
	c.tb.Cleanup(stop)

	return stop
}

// A load increments counters through several nodes, and counts the acknowledgements.
type load struct {
	c     *nodes
	nodes []*testcluster.Node
	add   func(ctx context.Context, n *testcluster.Node, process string) error
	acked []atomic.Int64
	calls atomic.Int64
	stop  func()
}

// startLoad starts a load on the given number of counters.
func (c *nodes) startLoad(through []*testcluster.Node, counters int) *load {
	l := &load{c: c, add: increment, acked: make([]atomic.Int64, counters)}
	l.start(through)

	return l
}

func (l *load) start(through []*testcluster.Node) {
	l.nodes = through
	l.stop = l.c.repeat(16, thinkTime, func(i int) {
		p := i % len(l.acked)

		if err := l.add(l.c.ctx, through[i%len(through)], counterOf(p)); err != nil {
			l.c.tb.Errorf("call of %s: %v", counterOf(p), err)

			return
		}

		l.acked[p].Add(1)
		l.calls.Add(1)
	})
}

// check stops the load, and requires each counter to hold exactly the acknowledged calls.
func (l *load) check() {
	l.c.tb.Helper()
	l.stop()

	for p := range l.acked {
		got, err := node.Ask[sum](l.c.ctx, l.nodes[p%len(l.nodes)].Node, counterOf(p), "get", nil)

		want := l.acked[p].Load()
		if want == 0 && errors.Is(err, segue.ErrNotFound) {
			continue // it was never called
		}

		if err != nil || got.N != want {
			l.c.tb.Errorf("%s = %v, %v, want %d", counterOf(p), got, err, want)
		}
	}

	l.c.tb.Logf("%d calls", l.calls.Load())
}

func counterOf(p int) string { return fmt.Sprintf("counter/%d", p) }

func increment(ctx context.Context, n *testcluster.Node, process string) error {
	_, err := node.Call[sum](ctx, n.Node, process, add{By: 1})

	return err
}

func query(ctx context.Context, n *testcluster.Node, process string) error {
	_, err := node.Ask[sum](ctx, n.Node, process, "get", nil)

	return err
}
