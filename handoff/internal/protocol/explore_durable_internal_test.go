//go:build !race

package protocol

import (
	"testing"

	"github.com/segue-cluster/segue/cluster/ownership"
)

// docs/internals/durability.md: in no state of a handoff, a bake, an undo or a pairing would a
// crash of both nodes lose or repeat an acknowledged write. TestExploreLargeDurable adds faults.
func TestExploreDurable(t *testing.T) {
	for _, p := range durablePlans(0, [2]int{1, 0}) {
		if !p.misfit { // it takes seconds
			t.Run(p.name, func(t *testing.T) { exploreFully(t, &p) })
		}
	}
}

// The same holds while a shard changes the type of its store.
func TestExploreMigration(t *testing.T) {
	for _, p := range migrationPlans(0, [2]int{1, 0}) {
		if !p.misfit {
			t.Run(p.name, func(t *testing.T) { exploreFully(t, &p) })
		}
	}
}

func TestExploreDurableWithoutARule(t *testing.T) {
	const local, shared = ownership.StorageLocal, ownership.StorageShared

	for _, p := range []plan{
		{name: "a reply waits for the sync", storage: local, off: ruleSyncBeforeRelease},
		{name: "Commit waits for the target's disk", storage: local, off: ruleStoredBeforeCommit},
		{name: "a former owner releases no result", storage: shared, off: ruleOwnerStores},
		{name: "handoffs are aborted before their source is fenced", storage: local, kinds: "A"},
		{name: "the store refuses a stale token", storage: shared, requests: [2]int{2, 0}},
	} {
		t.Run(p.name, func(t *testing.T) {
			p.processes, p.sessions, p.faults, p.atomic, p.sabotage = 1, 1, len(p.kinds), true, p.name
			p.requests[0] = max(p.requests[0], 1)

			if res := explore(&p, smallBounds); res.violation == "" {
				t.Errorf("nothing was found: %s", res)
			} else {
				t.Log(res)
			}
		})
	}
}
