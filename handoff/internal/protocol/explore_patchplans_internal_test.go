//go:build (scenarios || explore) && !race

package protocol

import (
	"testing"

	"github.com/segue-cluster/segue/internal/cluster/ownership"
)

func patchPlan(p plan) *plan {
	p.processes = 1
	p.requests = [2]int{2, 0}
	p.patches = true
	p.atomic = true

	return &p
}

var (
	patchesInAnExchange = plan{name: "exchange of roles; 3 sessions", sessions: 3, pair: true, baked: true, undo: true, bake: true}
	patchesWhenPassive  = plan{name: "passive mirror", sessions: 1, pair: true, baked: true, storage: ownership.StorageLocal, passivates: true}
)

// The invariants hold with patches, and every patch finds its base unless that was passivated.
// The large searches add faults.
func TestExplorePatches(t *testing.T) {
	for _, p := range []plan{
		{name: "2 pairings; a broken stream", sessions: 2, pair: true, faults: 1, kinds: "l"},
		{name: "bake in blocks", sessions: 1, bake: true, blocks: 1},
		patchesInAnExchange,
		patchesWhenPassive,
	} {
		t.Run(p.name, func(t *testing.T) { exploreFully(t, patchPlan(p)) })
	}
}

func TestExplorePatchesEndTheirStream(t *testing.T) {
	p := patchPlan(patchesWhenPassive)
	p.sabotage = "a patch that does not apply ends its stream"

	if res := explore(p, smallBounds); res.violation == "" {
		t.Errorf("nothing was found without that rule: %s", res)
	}
}
