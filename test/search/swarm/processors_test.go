//go:build scenarios

package swarm_test

import (
	"context"
	"time"

	"github.com/segue-cluster/segue/internal/base/runqueue"
	"github.com/segue-cluster/segue/node"
)

// lacksProcessors reports whether each turn lengthens the scheduler's queue in this seed. A handler then runs about one
// turn at a time on each node, and the others yield.
func (w *world) lacksProcessors() bool { return w.plan.seed%13 == 1 && !w.Strict }

// governProcessors supplies the readings of a node. In every third such seed, other goroutines compute too for half of the time.
func (w *world) governProcessors(m *machine, r *run) {
	if !w.lacksProcessors() {
		return
	}

	w.networkHost(m).RunQueue = func() runqueue.Reading {
		n := r.computing.Load()
		if w.plan.seed%3 == 0 && time.Now().Second()%10 < 5 {
			n += 3
		}

		return runqueue.Reading{Procs: 1, Runnable: int(n), Delay: time.Duration(n) * 200 * time.Millisecond}
	}
}

// compute stands for the CPU time of a handler, without which no two turns would overlap in simulated time.
func (w *world) compute(r *run) {
	if w.lacksProcessors() {
		r.computing.Add(1)
		defer r.computing.Add(-1)

		time.Sleep(20 * time.Millisecond)
	}
}

// consult makes a nested call in every second such seed, so that faults also meet turns that have lent their slots.
func (w *world) consult(t *node.Turn, r *run) {
	if n := r.launched.Load(); n != nil && w.lacksProcessors() && w.plan.seed%2 == 0 {
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Millisecond)
		defer cancel()

		node.Call[statement](ctx, n.Node, "plain/absent", readAll{})
	}
}
