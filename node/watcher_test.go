package node_test

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/internal/testkit/testcluster"
	"github.com/segue-cluster/segue/node"
)

type times struct{ By int64 }

// Watchers of the same query on one node share one run for each change. A different query runs separately.
func TestWatchersShare(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var asked atomic.Int64

		kinds := []node.Kind{counterWith(schema.MustDefine[counter]("counter", 1),
			node.Query("times", func(_ *node.Turn, c *counter, m times) (sum, error) {
				asked.Add(1)

				return sum{c.N * m.By}, nil
			}))}
		c := newNodes(t, node.Config{Kinds: kinds}, node.Config{Kinds: kinds})

		write := func() int64 {
			return mustCall[sum](t, c.Node(0), "counter/a", add{By: 1}).N
		}
		write()

		ctx, stop := context.WithCancel(c.ctx)

		var (
			wg     sync.WaitGroup
			newest [2][200]atomic.Int64 // by node
		)

		defer wg.Wait()
		defer stop()

		by := func(i int) int64 { return int64(1 + i%2) }

		for at := range newest {
			for i := range newest[at] {
				wg.Go(func() {
					for s, err := range node.Watch[sum](ctx, c.Node(at).Node, "counter/a", times{by(i)}) {
						if err != nil {
							t.Error(err)
						}

						newest[at][i].Store(s.N)
					}
				})
			}
		}

		see := func(n int64) {
			c.Await(fmt.Sprintf("all see %d", n), func() bool {
				for at := range newest {
					for i := range newest[at] {
						if newest[at][i].Load() != n*by(i) {
							return false
						}
					}
				}

				return true
			})
		}

		see(1)

		before := asked.Load()
		see(write())

		// One run for each node and query.
		if n := asked.Load() - before; n != 4 {
			t.Errorf("400 watchers with 2 questions at 2 nodes had the process asked %d times for one change, want 4", n)
		}
	})
}

// A watcher sees its own write, even if it shares a query that began earlier. Watchers come and go, including the
// one that runs the query, and the remaining ones miss nothing.
func TestWatchersTakeTurns(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		kinds := []node.Kind{counterKind()}
		c := newNodes(t, node.Config{Kinds: kinds}, node.Config{Kinds: kinds})
		ctx, stop := context.WithCancel(c.ctx)

		var (
			stay, come sync.WaitGroup
			viewers    [2]viewer
		)

		defer stay.Wait()
		defer stop()

		const writers, visits, looks = 4, 5, 5

		for at, n := range c.Nodes() {
			stay.Go(func() { viewers[at].watch(ctx, t, n.Node, "counter/a") })

			for range writers {
				come.Go(func() {
					for range visits {
						writeAndLook(ctx, t, n, looks)
					}
				})
			}
		}

		come.Wait()

		want := int64(len(c.Nodes()) * writers * visits * looks)
		c.AwaitWithin(hintWithin, fmt.Sprintf("who stays sees %d", want), func() bool {
			return viewers[0].newest.Load() == want && viewers[1].newest.Load() == want
		})
	})
}

// writeAndLook changes a counter repeatedly, and expects each change in the next answer. A second watcher joins
// and leaves with it, and may be running the shared query.
func writeAndLook(ctx context.Context, t *testing.T, n *testcluster.Node, looks int) {
	t.Helper()

	var with sync.WaitGroup
	defer with.Wait()

	ctx, leave := context.WithCancel(ctx)
	defer leave()

	with.Go(func() {
		for range node.Watch[sum](ctx, n.Node, "counter/a", struct{}{}) {
		}
	})

	write := func() int64 {
		r, err := node.Call[sum](ctx, n.Node, "counter/a", add{By: 1})
		if err != nil {
			t.Error(err)
		}

		return r.N
	}
	written := write()

	for s, err := range node.Watch[sum](ctx, n.Node, "counter/a", struct{}{}) {
		if err != nil || s.N < written {
			t.Errorf("after %d was written the counter is %d, %v", written, s.N, err)
		}

		looks--
		if looks == 0 {
			break
		}

		written = write()
	}
}

// If the watcher that runs the shared query leaves, the others still get the answer.
func TestWatchersLeave(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		entered, release := make(chan struct{}, 100), make(chan struct{})
		kind := counterWith(schema.MustDefine[counter]("counter", 1), node.Query("times", func(_ *node.Turn, c *counter, m times) (sum, error) {
			if c.N == 2 {
				entered <- struct{}{}

				<-release
			}

			return sum{c.N * m.By}, nil
		}))
		c := newNodes(t, node.Config{Kinds: []node.Kind{kind}})
		n := c.Node(0).Node

		write := func() {
			if _, err := node.Call[sum](c.ctx, n, "counter/a", add{By: 1}); err != nil {
				t.Error(err)
			}
		}
		write()

		staying, stop := context.WithTimeout(c.ctx, hintWithin)
		defer stop()

		leaving, leave := context.WithCancel(staying)

		var (
			leavers, stayer sync.WaitGroup
			seen            atomic.Int64
			newest          atomic.Int64
		)

		watch := func(ctx context.Context, see func(n int64)) {
			for s, err := range node.Watch[sum](ctx, n, "counter/a", times{1}) {
				if err != nil {
					t.Error(err)
				}

				see(s.N)
			}
		}

		for range 20 {
			leavers.Go(func() { watch(leaving, func(int64) { seen.Add(1) }) })
		}

		c.AwaitWithin(hintWithin, "those who leave see the first", func() bool { return seen.Load() == 20 })
		stayer.Go(func() { watch(staying, newest.Store) })
		c.AwaitWithin(hintWithin, "who stays sees the first", func() bool { return newest.Load() == 1 })

		write()
		<-entered
		leave()
		leavers.Wait()
		close(release)
		c.AwaitWithin(hintWithin, "who stays sees the second", func() bool { return newest.Load() == 2 })
		stop()
		stayer.Wait()
	})
}

// When a node stops, that error is the last result of each of its watchers.
func TestWatchersEndWithTheirNode(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		kinds := []node.Kind{counterKind()}
		c := newNodes(t, node.Config{Kinds: kinds}, node.Config{Kinds: kinds})
		ends := c.Node(1)

		mustCall[sum](t, c.Node(0), "counter/a", add{By: 1})

		var (
			watchers sync.WaitGroup
			came     atomic.Int64
			last     [10]error
		)

		for i := range last {
			watchers.Go(func() {
				for _, err := range node.Watch[sum](c.ctx, ends.Node, "counter/a", struct{}{}) {
					last[i] = err

					came.Add(1)
				}
			})
		}

		c.Await("all see the counter", func() bool { return came.Load() >= int64(len(last)) })

		c.MustStop(ends)

		watchers.Wait()

		for _, err := range last {
			fails(t, err, segue.ErrStopping)
		}
	})
}
