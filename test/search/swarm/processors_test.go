//go:build scenarios

package swarm_test

import (
	"time"

	"github.com/segue-cluster/segue/internal/base/runqueue"
)

// lacksProcessors reports whether the schedulers of all machines have long queues throughout this seed. A handler then
// runs about one turn at a time on each node, and the others yield.
func (w *world) lacksProcessors() bool { return w.plan.seed%13 == 1 }

func (w *world) governProcessors(m *machine) {
	if w.lacksProcessors() {
		w.networkHost(m).RunQueue = func() runqueue.Reading { return runqueue.Reading{Procs: 1, Runnable: 100, Delay: time.Second} }
	}
}

// compute stands for the CPU time of a handler, without which no two turns would overlap in simulated time.
func (w *world) compute() {
	if w.lacksProcessors() {
		time.Sleep(20 * time.Millisecond)
	}
}
