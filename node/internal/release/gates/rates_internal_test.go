//go:build simulation

package gates

import (
	"context"
	"flag"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/internal/base/clock"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/cluster/rollout"
	"github.com/segue-cluster/segue/internal/cluster/rollout/gate"
	"github.com/segue-cluster/segue/node/internal/core/kind"
	"github.com/segue-cluster/segue/node/internal/core/paired"
	"github.com/segue-cluster/segue/node/internal/process/host"
	"github.com/segue-cluster/segue/node/internal/process/turnstats"
	"github.com/segue-cluster/segue/node/internal/release/routestats"
)

var (
	firstSeed = flag.Uint64("first", 10001, "first seed of TestRates")
	rollouts  = flag.Int("rollouts", 200, "rollouts of an identical release in TestRates; each other release gets a share")
)

// A simNode has a node's real counters, and serves them as a node does.
type simNode struct {
	turnstats.Host // only Running is called

	evaluator Evaluator
	observer  host.Observer
	handlers  []*kind.Handler
	routes    map[string]*paired.Counter
}

func (*simNode) Running(time.Duration) []handoff.Busy { return nil }

func newSimNode(handlers int) *simNode {
	n, k := &simNode{routes: map[string]*paired.Counter{}}, &kind.Kind{Handlers: map[string]*kind.Handler{}}
	k.Name = "k"

	for i := range handlers {
		h := &kind.Handler{Name: fmt.Sprint("h", i)}
		k.Handlers[h.Name] = h
	}

	set := kind.NewSet([]*kind.Kind{k})
	for i := range handlers {
		n.handlers = append(n.handlers, set.Kinds[k.Name].Handlers[fmt.Sprint("h", i)])
	}

	stats := turnstats.New(n, set, nil, clock.Time(), nil)
	n.observer, n.evaluator.Routes = stats.Observer(), &routestats.Stats{}
	n.evaluator.Counters = func() map[string]*paired.Counter {
		all := stats.ShardCounters()
		for pattern, c := range n.routes {
			all[paired.Route.Name(pattern)] = c
		}

		return all
	}

	return n
}

type outcome uint8

const (
	success outcome = iota
	failure
	declined
)

func (n *simNode) run(w *workload, c call) outcome {
	h, failed := n.handlers[c.handler], w.chance(c.failures)

	if failed || w.chance(c.declined) {
		n.observer.Failed(c.shard, h.ID, "no", !failed)
		n.observer.Ended(c.shard, segue.Address{}, h, time.Microsecond, false)

		if failed {
			return failure
		}

		return declined
	}

	n.observer.Succeeded(c.shard, h.ID)
	n.observer.Ended(c.shard, segue.Address{}, h, c.took, true)

	return success
}

// A change turns a call into what one release does with it.
type change func(c call, isNew bool) call

// simulate runs a rollout with the shipped gates. It returns why and when they failed, or "".
func simulate(ctx context.Context, p *program, handler int, apply change) (why string, second int) {
	w := p.w
	nodes := []*simNode{newSimNode(len(w.handlers)), newSimNode(len(w.handlers))}
	ro := &ownership.Rollout{
		From: "old", To: "new", Gates: []string{"errors", "latency", "resources"},
		Phase: ownership.Gating, Stages: rollout.DefaultStages(), StageTime: 1000 * stageSeconds, Bake: 1000 * stageSeconds,
	}
	members := []member{
		{Node: segue.NodeID{0}, Inc: 1, Release: ro.From},
		{Node: segue.NodeID{1}, Inc: 2, Release: ro.To},
	}

	e := newEvaluation(ro, nil)
	e.pairing = newPairing(1, func(ctx context.Context, node segue.NodeID, q *RunsRequest) (*RunsResponse, error) {
		return nodes[node[0]].evaluator.ServeRuns(ctx, q)
	})

	for second = -w.history; second < rolloutEnd; second++ {
		moved, share := 0, 0.0

		if second >= 0 {
			ro.Stage = second / stageSeconds
			ro.Updated, share = int64(ro.Stage), float64(ro.Stages[ro.Stage])/100

			if share == 1 {
				ro.Phase = ownership.Baking
			}

			e.pairing.sample(ctx, ro, members, time.Duration(second%stageSeconds)*time.Second)
			e.sampleUsage(ro, members, p.read(share), time.Duration(second)*time.Second)

			if j := e.evaluate(ctx, ro, &gate.Observation{}, ""); j.Verdict == gate.Fail {
				return j.Why, second
			}

			moved = (simShards*int(ro.Stages[ro.Stage]) + 99) / 100
		}

		members[0].owner = moved < simShards

		w.calls(second, func(c call) {
			owner := nodes[0]
			if int(c.shard) < moved {
				owner = nodes[1]
			}

			if c.handler == handler {
				c = apply(c, owner == nodes[1])
			}

			result := owner.run(w, c)

			if owner == nodes[1] {
				c.took += p.trip // to the mirror

				if c.handler == p.panics {
					owner.observer.Panicked(kind.FuncID(c.handler), "a bug")
				}
			}

			p.serve(nodes, share, c, result)
			p.work(owner == nodes[1])
		})
	}

	return "", second
}

// newRelease returns a release with more failures and a multiple of the latency.
func newRelease(failures, slowness float64) change {
	return func(c call, isNew bool) call {
		if isNew {
			c.failures += failures
			c.took = time.Duration(slowness * float64(c.took))
		}

		return c
	}
}

// hotfix repairs a release on which the calls that take over some time fail at once.
func hotfix(over time.Duration) change {
	return func(c call, isNew bool) call {
		if !isNew && c.took > over {
			c.failures = 1
		}

		return c
	}
}

// TestRates measures the rates that docs/internals/gates.md publishes.
func TestRates(t *testing.T) {
	t.Parallel()

	same := []change{newRelease(0, 1)}

	for _, tt := range []struct {
		name        string
		changes     []change // taken in turn
		rare        bool
		divisor     int     // of the number of rollouts
		least, most float64 // share that is rolled back
		alter       func(*program)
	}{
		{"identical", same, false, 1, 0, 0.005, nil},
		{"a cache, a larger state and other routes", same, false, 1, 0, 0.005, (*program).evolve},
		{"better", []change{newRelease(-1, 1), newRelease(0, 0.3), hotfix(0), hotfix(2 * time.Millisecond)}, false, 8, 0, 0, nil},
		{"5 points more errors", []change{newRelease(0.05, 1)}, false, 1, 0.95, 1, nil},
		{"three times the latency", []change{newRelease(0, 3)}, false, 4, 0.95, 1, nil},
		{"a rare handler always fails", []change{newRelease(1, 1)}, true, 10, 0.75, 1, nil},
		{"a rare handler has 5 points more errors", []change{newRelease(0.05, 1)}, true, 20, 0.1, 1, nil},
		{"a rare handler panics", same, true, 20, 0.95, 1, func(p *program) { p.panics = rareHandler }},
		{"a route always fails", same, false, 20, 0.95, 1, func(p *program) { p.broken = p.rand.IntN(rareHandler) }},
		{"a rare route always fails", same, true, 20, 0.7, 1, func(p *program) { p.broken = rareHandler }},
		{"each call leaks 64 KiB", same, false, 20, 0.7, 1, func(p *program) { p.leak = 64 << 10 }},
		{"each call leaks a goroutine", same, false, 20, 0.7, 1, func(p *program) { p.goroutineLeak = 1 }},
		{"each call leaks a file descriptor", same, false, 20, 0.7, 1, func(p *program) { p.descriptorLeak = 1 }},
		{"a loop occupies one core", same, false, 20, 0.7, 1, func(p *program) { p.spin = 1 }},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()

			var times []int

			n := max(*rollouts/tt.divisor, 1)

			for i := range uint64(n) {
				seed := *firstSeed + i

				w, handler := newWorkload(seed), int(seed%rareHandler)
				if tt.rare {
					handler = rareHandler
				}

				p := newProgram(w, seed)
				if tt.alter != nil {
					tt.alter(p)
				}

				why, second := simulate(t.Context(), p, handler, tt.changes[seed%uint64(len(tt.changes))])
				if why != "" {
					times = append(times, second)
				}

				if good := tt.most < 1; good == (why != "") && !tt.rare {
					t.Logf("seed %d, handler %d (%v): wrong verdict after %d s: %q", seed, handler, w, second, why)
				}
			}

			checkRate(t, times, n, tt.least, tt.most)
		})
	}
}

// checkRate checks the share of n rollouts that were rolled back, given the time of each rollback.
func checkRate(t *testing.T, times []int, n int, least, most float64) {
	t.Helper()

	t.Logf("%d of %d were rolled back", len(times), n)

	if len(times) > 0 {
		t.Logf("the median time was %d s", slices.Sorted(slices.Values(times))[len(times)/2])
	}

	if share := float64(len(times)) / float64(n); share < least || share > most {
		t.Errorf("the share is %.4f, want %v to %v", share, least, most)
	}
}
