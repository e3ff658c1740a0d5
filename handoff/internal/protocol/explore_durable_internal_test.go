//go:build scenarios && !race

package protocol

import "testing"

// docs/internals/durability.md: in no state of a handoff, a bake, an undo or a pairing would a
// crash of both nodes lose or repeat an acknowledged write. The large searches add faults.
func TestExploreDurable(t *testing.T) {
	for _, p := range durablePlans(0, [2]int{1, 0}) {
		if !p.misfit { // it takes seconds
			t.Run(p.name, func(t *testing.T) { exploreFully(t, &p) })
		}
	}
}

// The same holds for the members of blocks. The large searches have all sessions, and faults.
func TestExploreDurableBlocks(t *testing.T) {
	for _, p := range withBlocks(durablePlans(0, [2]int{1, 0})) {
		if p.sessions == 1 && !p.born && !p.bake {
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

// In no state would a power cut make the stored coverage refuse a shard that is whole.
func TestExploreCoverage(t *testing.T) {
	for _, p := range durablePlans(0, [2]int{1, 0}) {
		p.covers = true

		if p.misfit { // with a request, this search takes seconds
			p.name, p.requests = p.name+", but no request", [2]int{}
		}

		t.Run(p.name, func(t *testing.T) { exploreFully(t, &p) })
	}
}
