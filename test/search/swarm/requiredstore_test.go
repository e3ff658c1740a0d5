//go:build scenarios

package swarm_test

import (
	"math/rand/v2"
	"time"

	"github.com/segue-cluster/segue/node"
)

// withRequiredStore adds a deployment that requires a database to a tenth of the seeds, and the loss of all nodes to a
// fifth. It has its own sources of random numbers, so that known seeds keep their other steps.
func withRequiredStore(p plan) plan {
	if chance(rand.New(rand.NewPCG(p.seed, 1<<59)), 10) {
		p.steps = append(p.steps, step{
			name: "required store", run: (*world).requireStore,
			applies: func(s setup) bool { return s.release.storage == embedded },
		})
	}

	if chance(rand.New(rand.NewPCG(p.seed, 1<<59+1)), 20) {
		p.steps = append(p.steps, step{
			name: "new cluster on the database", run: (*world).formBesideIgnoringNodes, mistake: true,
			applies: func(s setup) bool { return s.release.storage == shared },
		})
	}

	return p
}

// requireStore deploys a release that ignores the required database, and then one that opens it.
func (w *world) requireStore() {
	w.addUnfit(func(cfg *node.Config) { cfg.RequireSharedStore = true })

	w.releases++
	w.rollout(release{serial: w.releases, version: w.release.version, storage: shared}, pick(w.rand, finish, undo, abort))
}

// formBesideIgnoringNodes loses all nodes with their disks. A release that ignores the database founds the new cluster:
// alone if it is told to require one, and otherwise together with a node that has it.
func (w *world) formBesideIgnoringNodes() {
	resume := w.pauseClients()
	defer resume()

	w.sleep(time.Second + 2*node.DefaultAsyncBound)
	w.kill(0, w.machines...)
	w.machines = nil
	w.releases++

	ignoring := release{serial: w.releases, version: w.release.version, storage: pick(w.rand, embedded, w.leastStorage())}
	required, strays := chance(w.rand, 50), w.provision(2, ignoring)

	if required {
		strays = append(strays, w.provision(1, ignoring)...)
	} else {
		w.provision(1, w.release)
	}

	for _, m := range w.machines {
		m.expect = 3
	}

	for _, m := range strays {
		m.misconfigure = func(cfg *node.Config) { cfg.RequireSharedStore = required }
	}

	w.neverReady(strays...)
	w.provision(w.Nodes+len(strays)-len(w.machines), w.release)

	for _, m := range without(w.machines, strays...) {
		w.awaitReady(m)
		m.expect = 0
	}

	for _, m := range strays {
		w.stop(m)
		w.discard(m)
	}
}
