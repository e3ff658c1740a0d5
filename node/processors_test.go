package node_test

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/internal/base/runqueue"
	"github.com/segue-cluster/segue/internal/testkit/testcluster"
	"github.com/segue-cluster/segue/node"
)

type (
	report        struct{ Steps string }
	planReport    struct{ Send bool }
	renderReport  struct{}
	publishReport struct{}
)

const (
	reports    = 300
	renderTime = 100 * time.Millisecond
)

// A renderer is a machine with one processor, whose scheduler's queue holds the renderings in progress.
type renderer struct{ running, most, done atomic.Int64 }

func (r *renderer) render() {
	r.most.Store(max(r.most.Load(), r.running.Add(1)))

	for range 10 {
		time.Sleep(renderTime / 10 * time.Duration(r.running.Load()))
	}

	r.running.Add(-1)
	r.done.Add(1)
}

func (r *renderer) start(c *nodes, name string, options ...node.KindOption) *testcluster.Node {
	c.Host(name).RunQueue = func() runqueue.Reading {
		n := r.running.Load()
		delay := time.Duration(n) * 40 * time.Millisecond

		time.Sleep(min(delay, 100*time.Millisecond)) // a real reading waits for its probe too

		return runqueue.Reading{Procs: 1, Runnable: int(n), Delay: delay}
	}

	options = append(options,
		node.On("plan", func(t *node.Turn, _ *report, m planReport) (struct{}, error) {
			if m.Send {
				return struct{}{}, t.Send("report/"+strings.TrimPrefix(t.Key(), "for-"), renderReport{})
			}

			_ = t.After("render", time.Second, renderReport{})

			return struct{}{}, t.After("publish", 2*time.Second, publishReport{})
		}),
		node.On("render", func(_ *node.Turn, s *report, _ renderReport) (struct{}, error) {
			r.render()

			s.Steps += "rendered"

			return struct{}{}, nil
		}),
		node.On("publish", func(_ *node.Turn, s *report, _ publishReport) (struct{}, error) {
			s.Steps += ", published"

			return struct{}{}, nil
		}),
		node.Query("get", func(_ *node.Turn, s *report, _ struct{}) (report, error) { return *s, nil }))

	return c.Start(node.Config{Name: name, Shards: 8, Kinds: []node.Kind{node.NewKind(schema.MustDefine[report]("report", 1), options...)}})
}

// A backlog of background work runs a few turns at a time. It is not taken for stuck handlers, delays neither a call to
// one of its processes nor a stop, and runs once and in order on whichever node has the process.
func TestBacklogYields(t *testing.T) {
	t.Parallel()

	for name, tt := range map[string]struct {
		plan         planReport
		prefix, want string
	}{
		"timers":   {planReport{}, "report/", "rendered, published"},
		"messages": {planReport{Send: true}, "report/for-", "rendered"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				var first, second renderer

				c := newFaultyNodes(t)
				a := first.start(c, "a")

				for i := range reports {
					mustCall[struct{}](t, a, fmt.Sprint(tt.prefix, i), tt.plan)
				}

				c.Advance(3 * time.Second)

				began := time.Now()
				if got := mustCall[report](t, a, fmt.Sprint("report/", reports-1), struct{}{}); got.Steps != tt.want || time.Since(began) > time.Second {
					t.Errorf("the last report is %q after %v, want %q within a second", got.Steps, time.Since(began), tt.want)
				}

				c.Advance(12 * time.Second)

				if trouble, err := a.Admin().Trouble(t.Context()); err != nil || len(trouble.Faults) > 0 {
					t.Errorf("Trouble() = %+v, %v, want no fault", trouble, err)
				}

				b := second.start(c, "b")
				c.MustStop(a)
				c.Advance(2 * reports * renderTime)

				if most, left := first.most.Load(), second.done.Load(); most > 8 || left == 0 {
					t.Errorf("the first node ran %d turns at once and left %d to the second, want at most 8 and some", most, left)
				}

				for i := range reports {
					if got := mustCall[report](t, b, fmt.Sprint("report/", i), struct{}{}); got.Steps != tt.want {
						t.Fatalf("report %d is %q, want %q", i, got.Steps, tt.want)
					}
				}
			})
		})
	}
}

// The hooks of many moving processes run a few at a time, and processes that still await theirs can move on.
func TestActivationsYield(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var first, second, third renderer

		onActivate := func(r *renderer) node.KindOption {
			return node.OnActivate(func(context.Context, string, *report) (func(node.Reason), error) {
				r.render()

				return func(node.Reason) {}, nil
			})
		}

		c := newFaultyNodes(t)
		a := first.start(c, "a", onActivate(&first))

		for i := range reports {
			mustCall[struct{}](t, a, fmt.Sprint("report/", i), publishReport{})
		}

		b := second.start(c, "b", onActivate(&second))
		c.MustStop(a)
		third.start(c, "c", onActivate(&third))
		c.MustStop(b)
		c.Advance(2 * reports * renderTime)

		if got := second.done.Load(); got == reports {
			t.Errorf("the second node activated all %d processes before they moved on", got)
		}

		if most, done := third.most.Load(), third.done.Load(); most > 8 || done != reports {
			t.Errorf("the third node ran %d hooks, up to %d at once, want %d and at most 8", done, most, reports)
		}
	})
}

// Turns that wait for nested calls of their own handler leave their slots to those calls, so no simulated time passes.
func TestNestedCallsHoldNoSlot(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		type descend struct{ Depth int }

		var (
			n     *testcluster.Node
			calls sync.WaitGroup
		)

		c := newFaultyNodes(t)
		c.Host("a").RunQueue = func() runqueue.Reading { return runqueue.Reading{Procs: 1} }
		n = c.Start(node.Config{Name: "a", Shards: 1, Kinds: []node.Kind{node.NewKind(schema.MustDefine[report]("report", 1),
			node.On("descend", func(t *node.Turn, _ *report, m descend) (struct{}, error) {
				if m.Depth == 0 {
					return struct{}{}, nil
				}

				return node.Call[struct{}](t.Context(), n.Node, "report/below-"+t.Key(), descend{m.Depth - 1})
			}))}})

		mustCall[struct{}](t, n, "report/first", descend{})

		began := time.Now()

		for i := range reports {
			calls.Go(func() {
				if _, err := node.Call[struct{}](t.Context(), n.Node, fmt.Sprint("report/", i), descend{10}); err != nil {
					t.Error(err)
				}
			})
		}

		calls.Wait()

		if took := time.Since(began); took > 0 {
			t.Errorf("the calls waited %v for slots", took)
		}
	})
}
