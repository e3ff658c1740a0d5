//go:build scenarios

package swarm_test

import (
	"math/rand/v2"

	"github.com/segue-cluster/segue/node"
)

// withRequiredStore adds a deployment that requires a database to a tenth of the seeds. It has its own source of random
// numbers, so that known seeds keep their other steps.
func withRequiredStore(p plan) plan {
	if chance(rand.New(rand.NewPCG(p.seed, 1<<59)), 10) {
		p.steps = append(p.steps, step{action: action{
			name: "required store", run: (*world).requireStore,
			applies: func(s setup) bool { return s.release.storage == embedded },
		}})
	}

	return p
}

// requireStore deploys a release that ignores the required database, and then one that opens it.
func (w *world) requireStore() {
	w.addUnfit(func(cfg *node.Config) { cfg.RequireSharedStore = true })

	w.releases++
	w.rollout(release{serial: w.releases, version: w.release.version, storage: shared}, pick(w.rand, finish, undo, abort))
}
