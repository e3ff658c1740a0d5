package node_test

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"runtime/debug"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/internal/testkit/testcluster"
	"github.com/segue-cluster/segue/node"
)

// A stunt is performed only by a handler that runs on its caller.
type (
	stunt     struct{ Name string }
	performed struct{ Inline bool }
)

// stuntKind is a counter that passes stunts to perform.
func stuntKind(perform func(t *node.Turn, c *counter, name string), options ...node.KindOption) node.Kind {
	return counterWith(schema.MustDefine[counter]("counter", 1), append(options,
		node.On("stunt", func(t *node.Turn, c *counter, m stunt) (performed, error) {
			if strings.Contains(string(debug.Stack()), "host.(*workers).work") {
				return performed{}, nil
			}

			if m.Name != "" {
				perform(t, c, m.Name)
			}

			return performed{Inline: true}, nil
		}))...)
}

// tryStunt calls until a turn runs on the caller: a few always go to workers.
func tryStunt(ctx context.Context, n *testcluster.Node, address, name string) (inline bool, err error) {
	for range 8 {
		if got, err := node.Call[performed](ctx, n.Node, address, stunt{name}); err != nil || got.Inline {
			return got.Inline, err
		}
	}

	return false, nil
}

func TestOnlyLocalCallersRunTurns(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var c *nodes

		nested := func(t *node.Turn, _ *counter, m stunt) (performed, error) {
			inline, err := tryStunt(t.Context(), c.Node(0), m.Name, "")

			return performed{inline}, err
		}
		kinds := []node.Kind{
			stuntKind(nil, node.NonBlocking()),
			node.NewKind(schema.MustDefine[counter]("relay", 1), node.On("stunt", nested)),
			node.NewKind(schema.MustDefine[counter]("ordinary", 1), node.On("stunt", func(*node.Turn, *counter, stunt) (performed, error) {
				return performed{!strings.Contains(string(debug.Stack()), "host.(*workers).work")}, nil
			})),
		}
		c = newNodes(t, node.Config{Kinds: kinds}, node.Config{Kinds: kinds, Release: "1.0.1"})

		for _, x := range []struct {
			name, address, stunt string
			through              int
			want                 bool
		}{
			{"local", "counter/1", "", 0, true},
			{"remote", "counter/1", "", 1, false},
			{"from a handler", "relay/1", "counter/1", 0, false},
			{"ordinary kind", "ordinary/1", "", 0, false},
		} {
			if got, err := tryStunt(c.ctx, c.Node(x.through), x.address, x.stunt); err != nil || got != x.want {
				t.Errorf("%s: ran on the caller = %v, %v, want %v", x.name, got, err, x.want)
			}
		}

		for range 4 {
			status, reply := send(c.ctx, t, c.Node(0), "counter/1/stunt", "", `{"Name":""}`)
			if reply != `{"Inline":false}` {
				t.Errorf("gateway: %d %s, want that it does not run on the goroutine of the connection", status, reply)
			}
		}
	})
}

func TestInlineFailuresAreContained(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var c *nodes

		c = newNodes(t, node.Config{Kinds: []node.Kind{stuntKind(func(turn *node.Turn, s *counter, name string) {
			switch name {
			case "panic":
				s.N += 100

				panic("on the caller")
			case "exit":
				s.N += 100

				runtime.Goexit()
			case "cycle":
				if _, err := node.Call[sum](turn.Context(), c.Node(0).Node, "counter/1", add{By: 100}); !errors.Is(err, segue.ErrCallCycle) {
					t.Errorf("a call to itself = %v, want %v", err, segue.ErrCallCycle)
				}
			}
		}, node.NonBlocking())}})
		n := c.Node(0)

		if _, err := tryStunt(c.ctx, n, "counter/1", "panic"); !errors.Is(err, segue.ErrPoisoned) {
			t.Errorf("a panic = %v, want %v", err, segue.ErrPoisoned)
		}

		var wg sync.WaitGroup

		wg.Go(func() {
			inline, err := tryStunt(c.ctx, n, "counter/1", "exit")
			t.Errorf("the caller of a handler that exits got %v, %v", inline, err)
		})
		wg.Wait()

		if inline, err := tryStunt(c.ctx, n, "counter/1", "cycle"); err != nil || !inline {
			t.Errorf("a cycle: ran on the caller = %v, %v", inline, err)
		}

		wantAdd(t, n, "counter/1", 1, 1)
	})
}

// A handler that blocks despite the declaration holds only its caller and its process.
func TestInlineHandlerThatBlocks(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		begun, free := make(chan struct{}), make(chan struct{})
		c := newNodes(t, node.Config{
			Shards: 1, HandoffTimeout: 900 * time.Millisecond, DrainTimeout: time.Second,
			Kinds: []node.Kind{stuntKind(func(*node.Turn, *counter, string) { begun <- struct{}{}; <-free }, node.NonBlocking())},
		})
		n, ctx := c.Node(0), c.ctx

		var wg sync.WaitGroup

		calling, giveUp := context.WithCancel(ctx)

		wg.Go(func() {
			if inline, err := tryStunt(calling, n, "counter/1", "block"); err != nil || !inline {
				t.Errorf("the canceled caller of a finished turn got %v, %v, want its reply", inline, err)
			}
		})

		<-begun
		giveUp()

		if inline, err := tryStunt(ctx, n, "counter/2", ""); err != nil || !inline {
			t.Errorf("another process of the shard: ran on the caller = %v, %v", inline, err)
		}

		brief, stop := context.WithTimeout(ctx, 20*time.Millisecond)
		defer stop()

		if _, err := node.Call[sum](brief, n.Node, "counter/1", add{By: 1}); !errors.Is(err, segue.ErrDeadline) {
			t.Errorf("a queued call = %v, want %v", err, segue.ErrDeadline)
		}

		free <- struct{}{}

		wg.Wait()
		wg.Go(func() { _, _ = tryStunt(ctx, n, "counter/1", "block") }) // the node stops meanwhile
		<-begun
		says(t, c.Stop(n), `counter/1 has been running "stunt" for `)
		close(free)
		wg.Wait()
	})
}

// Every write counts once and in turn while its process is stored, mirrored and moved.
func TestInlineTurnsDuringRollout(t *testing.T) {
	t.Parallel()

	for name, option := range map[string]node.KindOption{"volatile": node.Mirrors(0), "durable": node.Durable(node.DurabilitySync)} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				kinds := []node.Kind{stuntKind(nil, node.NonBlocking(), option)}
				c := newNodes(t, node.Config{Kinds: kinds, Shards: 4, DataDir: t.TempDir()},
					node.Config{Kinds: kinds, Release: "1.0.1", DataDir: t.TempDir()})

				var (
					calls [3]atomic.Int64
					seen  sync.Map
				)

				through := c.Nodes()
				stop := c.repeat(8, thinkTime, func(i int) {
					address := counterOf(i % len(calls))

					got, err := node.Call[sum](c.ctx, through[i%2].Node, address, add{By: 1})
					if _, twice := seen.LoadOrStore(fmt.Sprint(address, got), true); err != nil || twice {
						t.Errorf("%s = %v, %v, want a new sum", address, got, err)
					}

					calls[i%len(calls)].Add(1)
				})

				if r := c.follow(c.Node(0), admin.StartRequest{To: "1.0.1", BakeMS: 100}); r.Phase != admin.Completed {
					t.Errorf("the rollout is %s: %s", r.Phase, r.Message)
				}

				stop()

				for i := range calls {
					address := fmt.Sprintf("counter/%d", i)
					if got, err := node.Call[sum](c.ctx, c.Node(1).Node, address, add{}); err != nil || got.N != calls[i].Load() {
						t.Errorf("%s = %v, %v, want %d", address, got, err, calls[i].Load())
					}

					if inline, err := tryStunt(c.ctx, c.Node(1), address, ""); err != nil || !inline {
						t.Errorf("%s on its new owner: ran on the caller = %v, %v", address, inline, err)
					}
				}
			})
		})
	}
}
