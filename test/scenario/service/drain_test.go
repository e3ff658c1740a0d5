//go:build scenarios

package service_test

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/internal/testkit/testcluster"
	"github.com/segue-cluster/segue/node"
	"github.com/segue-cluster/segue/seguetest"
)

// cached returns a release that loads its counters from saved, and calls save before it puts
// an expired one there.
func cached(saved *sync.Map, save func(), options ...node.KindOption) node.Config {
	return release("1.0.0", append(options, node.ExpireIdle(20*time.Second),
		node.Loader(func(_ context.Context, key string) (counter, error) {
			if c, ok := saved.Load(key); ok {
				return c.(counter), nil
			}

			return counter{}, segue.ErrNotFound
		}),
		node.OnActivate(func(_ context.Context, key string, c *counter) (func(node.Reason), error) {
			return func(r node.Reason) {
				if r == node.ReasonExpired {
					save()
					saved.Store(key, *c)
				}
			}, nil
		}))...)
}

func TestDrainWaitsForDeactivationHooks(t *testing.T) {
	for mirrors := range 2 {
		t.Run(fmt.Sprint("mirrors ", mirrors), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := testcluster.Volatile(seguetest.New(t))
				cfg := cached(new(sync.Map), func() { time.Sleep(4 * time.Second) }, node.Mirrors(mirrors))
				leaving, staying := c.Start(cfg), c.Start(cfg)
				c.Advance(30 * time.Second)

				eachKey(func(key string) { add(t, staying, key, 1) })
				c.Advance(21 * time.Second)
				leaving.Terminate()
				c.Advance(time.Second)

				var calls sync.WaitGroup

				eachKey(func(key string) {
					calls.Go(func() {
						if got, err := node.Call[counter](t.Context(), staying.Node, "c/"+key, tick{}); err != nil || got.N != 2 {
							t.Errorf("add to %s = %d, %v; want 2", key, got.N, err)
						}
					})
				})
				calls.Wait()
				must(t, c.Stop(leaving))
			})
		})
	}
}

func TestStuckDeactivationDoesNotCostItsShard(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		stuck := make(chan struct{})
		defer close(stuck)

		c := testcluster.Volatile(seguetest.New(t))
		leaving := c.Start(cached(new(sync.Map), func() { <-stuck }))
		add(t, leaving, "expired", 1)
		c.Advance(21 * time.Second)

		eachKey(func(key string) { add(t, leaving, key, 1) })

		staying := c.Start(cached(new(sync.Map), func() {}))

		if err := c.Stop(leaving); err == nil || !strings.Contains(err.Error(), "the deactivation of c/") {
			t.Errorf("Stop() = %v, want it to name the hook", err)
		}

		if !strings.Contains(leaving.Logs(), "drained and left") {
			t.Error("the drain did not complete")
		}

		if losses, err := staying.Admin().Losses(t.Context()); err != nil || len(losses) > 0 {
			t.Errorf("losses: %+v, %v", losses, err)
		}
	})
}

func TestDrainStopsPacingToMeetItsDeadline(t *testing.T) {
	const processes = 1600

	type document struct{ Pages map[int64]string }

	synctest.Test(t, func(t *testing.T) {
		// A paced session checks few blocks at a time, which would take longer than the drain may.
		slow := schema.Validate(func(document) error {
			time.Sleep(10 * time.Millisecond) // simulated time: the cost of decoding

			return nil
		})
		config := func(name string, parts ...schema.Part) node.Config {
			return node.Config{Release: name, DrainTimeout: 12 * time.Second, HandoffTimeout: 6 * time.Second, Kinds: []node.Kind{
				node.NewKind(schema.MustDefine[document]("doc", 1, parts...),
					node.On("write", func(_ *node.Turn, d *document, _ tick) (none, error) {
						d.Pages = map[int64]string{1: strings.Repeat("x", 3000)}

						return none{}, nil
					})),
			}}
		}

		c := testcluster.Volatile(seguetest.New(t))
		leaving := c.Start(config("1.0.0"))

		for i := range processes {
			_, err := node.Call[none](t.Context(), leaving.Node, fmt.Sprint("doc/", i), tick{})
			must(t, err)
		}

		c.Start(config("1.0.1", slow))

		ctx, cancel := context.WithCancel(t.Context())

		var load sync.WaitGroup

		load.Go(func() {
			for i := 0; ctx.Err() == nil; i++ {
				_, _ = node.Call[none](ctx, leaving.Node, fmt.Sprint("doc/", i%processes), tick{})

				time.Sleep(10 * time.Millisecond) // simulated time: the rate of the load
			}
		})

		err := c.Stop(leaving)

		cancel()
		load.Wait()
		must(t, err)

		if _, after, _ := strings.Cut(leaving.Logs(), "drain is behind schedule"); !strings.Contains(after, " behind=") {
			t.Error("the log does not say how far the drain was behind")
		}
	})
}
