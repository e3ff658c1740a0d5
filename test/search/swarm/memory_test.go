//go:build scenarios

package swarm_test

import (
	"time"

	"github.com/segue-cluster/segue/node"
)

func withMemoryPressure(p plan) plan {
	for _, remainder := range []uint64{2, 21} {
		p, _ = withStep(p, remainder, action{name: "memory pressure", run: (*world).exhaustMemory})
	}

	return p
}

// governMemory gives a node a memory limit while a step has set its usage. A third of the seeds do not pack eagerly.
func (w *world) governMemory(m *machine, cfg *node.Config) {
	cfg.PackIdle = w.plan.seed%3 != 0
	cfg.Memory = func() (used, limit uint64) {
		if mib := m.memory.Load(); mib > 0 {
			return mib << 20, 100 << 20
		}

		return 0, 0
	}
}

// exhaustMemory takes nodes through the governor's levels of memory pressure. The audit then checks that the delayed timers and
// messages have run, and that no refusal has lost a write.
func (w *world) exhaustMemory() {
	const rounds = 3

	w.step.disturbed = true

	for round := range rounds {
		for _, m := range w.withNeighbors(w.victims(w.rand, pick(w.rand, 1, len(w.machines)))) {
			m.memory.Store(pick[uint64](w.rand, 20, 55, 65, 80, 87, 92, 99, 100))
			w.notef("%v uses %d%% of its memory", m, m.memory.Load())
		}

		w.mayStrike(rounds - round)
		w.sleep(3 * time.Second)
		w.stirSleepers()
	}

	for _, m := range w.machines {
		m.memory.Store(20)
	}
}
