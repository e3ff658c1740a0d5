package node_test

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/node"
)

// Lanes that a process still remembers, but that no node will use again, keep no caller out.
func TestAbandonedLanesDoNotBlockWrites(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const lanes = 16

		kinds := []node.Kind{depositKind(node.WithLimits(handoff.Limits{Lanes: lanes}))}
		c := newNodes(t, node.Config{Kinds: kinds, Shards: 1})
		old := c.Node(0)

		write := func(n *node.Node, timeout time.Duration) error {
			ctx, cancel := context.WithTimeout(c.ctx, timeout)
			defer cancel()

			_, err := node.Call[depositSlip](ctx, n, "counter/hot", deposit{By: 1, Wait: 10 * time.Millisecond})

			return err
		}

		for range lanes { // each runs, but its caller gives up and abandons the lane
			says(t, write(old.Node, 5*time.Millisecond), "deadline exceeded")
			time.Sleep(10 * time.Millisecond) // simulated: the handler finishes
		}

		if err := write(old.Node, 2*time.Second); err != nil {
			t.Errorf("a write after %d timeouts: %v", lanes, err)
		}

		next := c.Start(node.Config{Release: "1.0.1", Kinds: kinds})
		if err := c.Stop(old); err != nil {
			t.Fatal(err)
		}

		if err := write(next.Node, 2*time.Second); err != nil {
			t.Errorf("a write after a deploy: %v", err)
		}

		wantSum(t, next, "counter/hot", lanes+2)
	})
}

func TestActivationsAreLimited(t *testing.T) {
	t.Parallel()

	const processes, limit = 30, 3

	for _, tt := range []struct {
		name         string
		crash, calls bool // the hooks of even processes call the odd ones
	}{{name: "deploy"}, {name: "deploy with calls", calls: true}, {name: "crash", crash: true}, {name: "crash with calls", crash: true, calls: true}} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				var (
					self                  atomic.Pointer[node.Node]
					mu                    sync.Mutex
					running, most, active int
					fired                 atomic.Int64
				)

				count := func(started, finished int) {
					mu.Lock()
					defer mu.Unlock()

					running += started - finished
					most, active = max(most, running), active+finished
				}

				hook := func(ctx context.Context, key string, _ *counter) (deactivate func(node.Reason), err error) {
					if self.Load() == nil {
						return deactivate, nil
					}

					count(1, 0)
					defer count(0, 1)

					time.Sleep(time.Second) // simulated: hooks overlap

					var i int
					fmt.Sscan(key, &i)
					if tt.calls && i%2 == 0 {
						if _, err := node.Ask[sum](ctx, self.Load(), fmt.Sprint("counter/", i+1), "get", nil); err != nil {
							t.Errorf("the hook of %s: %v", key, err)
						}
					}

					return deactivate, nil
				}

				kinds := []node.Kind{counterWith(schema.MustDefine[counter]("counter", 1), node.OnActivate(hook), node.MaxActivations(limit),
					node.On("arm", func(turn *node.Turn, _ *counter, _ leaflet) (struct{}, error) {
						return struct{}{}, turn.After("due", time.Second, silentDeposit{})
					}),
					node.On("due", func(*node.Turn, *counter, silentDeposit) (struct{}, error) {
						fired.Add(1)

						return struct{}{}, nil
					}))}

				c := newFaultyNodes(t)
				cfg := node.Config{Name: "a", Kinds: kinds, Shards: 2, DataDir: t.TempDir(), Durability: node.DurabilitySync}
				old := c.Start(cfg)
				next := old

				if !tt.crash {
					next = c.Start(node.Config{Release: "1.0.1", Kinds: kinds, DataDir: t.TempDir(), Durability: node.DurabilitySync})
				}

				for i := range processes {
					mustCall[struct{}](t, old, fmt.Sprint("counter/", i), leaflet{})
				}

				if tt.crash {
					c.Kill(old)
					next = c.Launch(cfg)
					self.Store(next.Node)
				} else {
					self.Store(next.Node)

					if err := c.Stop(old); err != nil {
						t.Fatal(err)
					}
				}

				time.Sleep(time.Minute) // simulated: every hook has run by then
				mu.Lock()
				defer mu.Unlock()

				allowed := limit
				if tt.calls {
					allowed *= 2
				}

				if active != processes || most < limit || most > allowed || fired.Load() != processes {
					t.Errorf("%d activations, %d at once, and %d timers, want %d, %d to %d, and %[4]d", active, most, fired.Load(), processes, limit, allowed)
				}
			})
		})
	}
}
