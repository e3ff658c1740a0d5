//go:build !race

package protocol

import (
	"testing"

	"github.com/segue-cluster/segue/cluster/ownership"
)

// docs/internals/passivation.md: the invariants hold whenever processes leave memory and return.
// TestExploreLargePassivation adds faults.
func TestExplorePassivation(t *testing.T) {
	for _, p := range passivePlans(0, [2]int{1, 0}) {
		if !p.misfit {
			t.Run(p.name, func(t *testing.T) { exploreFully(t, &p) })
		}
	}
}

func TestExplorePassivationWithoutARule(t *testing.T) {
	for _, p := range []plan{
		{name: "a process leaves memory after its writes are synced", born: true},
		{name: "the reply table is read back"},
		{name: "a shard is in memory before it moves"},
	} {
		t.Run(p.name, func(t *testing.T) {
			p.processes, p.sessions, p.requests[0], p.atomic = 1, 1, 1, true
			p.storage, p.passivates, p.sabotage = ownership.StorageLocal, true, p.name

			if res := explore(&p, smallBounds); res.violation == "" {
				t.Errorf("nothing was found: %s", res)
			} else {
				t.Log(res)
			}
		})
	}
}
