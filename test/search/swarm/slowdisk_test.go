//go:build scenarios

package swarm_test

import (
	"context"
	"math/rand/v2"
	"path/filepath"
	"time"

	"github.com/segue-cluster/segue/internal/testkit/sabotage"
	"github.com/segue-cluster/segue/store"
)

// withSlowDisks slows disks in a step of their own, during which any fault may strike, or as the fault of an operation.
func withSlowDisks(p plan) plan {
	r := rand.New(rand.NewPCG(p.seed, 1<<51))

	for i := range p.steps {
		if s := &p.steps[i]; s.fault == nil && !s.mistake && !s.alone && s.weight > 0 && chance(r, 30) {
			s.fault = &fault{name: "slow disks", strike: (*world).slowDisks}
		}
	}

	for _, remainder := range []uint64{3, 11} {
		p, _ = withStep(p, remainder, action{name: "slow disks", run: func(w *world) {
			w.step.disturbed = true
			w.slowDisks(w.rand)
			w.mayStrike(2)
			w.sleep(5 * time.Second)
		}})
	}

	return p
}

// slowDisks delays the syncs of the Raft log, and of a simulated embedded store, on some machines. It excuses no loss.
func (w *world) slowDisks(r *rand.Rand) {
	delay := pick(r, 200*time.Millisecond, 700*time.Millisecond, 1500*time.Millisecond, 3*time.Second)
	span := pick(r, 10*time.Second, 30*time.Second)
	victims := w.withNeighbors(w.victims(r, pick(r, 1, 2, len(w.machines), len(w.machines))))
	w.notef("the syncs of %v take %v for %v", victims, delay, span)

	for _, m := range victims {
		m.syncDelay.Store(int64(delay))
		w.after(span, func() { m.syncDelay.Store(0) })
	}
}

// delayLog applies a machine's delay to the Raft log of a run, whose writes sync twice. The delay begins when the
// node runs, because the supervisor opens the log on the goroutine that drives the world.
func (w *world) delayLog(m *machine, r *run) {
	w.t.Cleanup(sabotage.SlowWrites(filepath.Join(w.cluster.Dir(m.dir), "raft.db"), func() time.Duration {
		m.awaitDisk(r)
		if r.exited.Load() {
			return 0
		}

		return 2 * time.Duration(m.syncDelay.Load())
	}))
}

// awaitDisk blocks a running node while its disk stalls.
func (m *machine) awaitDisk(r *run) {
	for m.stalls.Load() > 0 && r.launched.Load() != nil && !r.killed.Load() {
		time.Sleep(tickTime) // simulated time; neither the end of a stall nor a kill sends a signal
	}
}

func (v volume) Write(ctx context.Context, batches []store.Batch) error {
	time.Sleep(time.Duration(v.syncDelay.Load()))

	return v.Store.Write(ctx, batches)
}
