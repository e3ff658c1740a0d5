//go:build scenarios && !race

package protocol

import (
	"testing"

	"github.com/segue-cluster/segue/internal/cluster/ownership"
)

// docs/internals/verification.md: I1 to I11 hold in every state that one process can
// reach: in a session, with and without a bake; on the way back out of one; while it
// travels in pieces; while a mirror is made, lost and made again; and when nodes are
// suspended and resume at any time. TestExploreMedium adds a second client and an exchange of roles.
func TestExploreOneProcess(t *testing.T) {
	for _, p := range []plan{
		{name: "1 request; bake; 1 fault", requests: [2]int{1, 0}, sessions: 1, bake: true},
		{name: "1 request; undo in the bake; 1 fault", requests: [2]int{1, 0}, sessions: 2, bake: true, baked: true, undo: true},
		{name: "large; 1 request; 1 fault", requests: [2]int{1, 0}, sessions: 1, large: true},
		{name: "1 request; 2 pairings; 1 fault", requests: [2]int{1, 0}, sessions: 2, pair: true},
		{name: "1 request; a node is suspended", requests: [2]int{1, 0}, sessions: 1, suspends: true, kinds: "ab", atomic: true},
		{
			name: "1 request; a node is suspended in the bake", requests: [2]int{1, 0}, sessions: 1, bake: true, baked: true,
			suspends: true, kinds: "ab", atomic: true,
		},
	} {
		t.Run(p.name, func(t *testing.T) {
			p.processes, p.faults = 1, 1
			exploreFully(t, &p)
		})
	}
}

// The invariants also hold when processes may travel in blocks, and stay packed at the target.
func TestExploreBlocks(t *testing.T) {
	for _, p := range []plan{
		{name: "1 request; 1 fault", processes: 1, requests: [2]int{1, 0}, sessions: 1, faults: 1, atomic: true},
		{name: "1 request; an abort", processes: 1, requests: [2]int{1, 0}, sessions: 1, faults: 1, kinds: "o"},
		{name: "1 request; bake and undo", processes: 1, requests: [2]int{1, 0}, sessions: 2, bake: true, undo: true, atomic: true},
		{name: "2 processes; a crash", processes: 2, sessions: 1, faults: 1, kinds: "AB"},
		{name: "2 processes; one is rejected", processes: 2, sessions: 1, misfit: true},
		{name: "1 request; unpacked at once", processes: 1, requests: [2]int{1, 0}, sessions: 1, wakes: true},
		{name: "1 request; pairing; 1 fault", processes: 1, requests: [2]int{1, 0}, sessions: 1, pair: true, faults: 1, atomic: true},
		{name: "1 request; pairing and exchange", processes: 1, requests: [2]int{1, 0}, sessions: 2, pair: true, undo: true, bake: true, atomic: true},
	} {
		t.Run(p.name, func(t *testing.T) {
			p.blocks = 1
			exploreFully(t, &p)
		})
	}
}

// A parked process never runs on the node that cannot read it, and returns with every write.
// The large searches add faults.
func TestExploreParking(t *testing.T) {
	for _, p := range parkingPlans(0, "") {
		t.Run(p.name, func(t *testing.T) {
			exploreFully(t, &p)

			p.sabotage = "an unread record is kept"
			if res := explore(&p, smallBounds); res.violation == "" {
				t.Errorf("no violation was found although B ignores the mark: %s", res)
			}
		})
	}
}

// No comparison finds a mismatch, whichever writes are in flight, and none keeps a session from ending.
func TestExploreComparisons(t *testing.T) {
	for _, p := range []plan{
		{name: "bake; 1 fault", sessions: 1, bake: true, faults: 1, atomic: true},
		{name: "bake and undo; blocks", sessions: 2, bake: true, undo: true, blocks: 1, atomic: true},
		{name: "pairing; 1 fault", sessions: 1, pair: true, faults: 1, atomic: true},
		{name: "pairing; slow host; blocks", sessions: 1, pair: true, blocks: 1},
		{name: "pairing; a birth", sessions: 1, pair: true, born: true},
		{name: "a quarantine", sessions: 1, misfit: true},
		{name: "pairing; passivation", sessions: 1, pair: true, storage: ownership.StorageLocal, passivates: true, atomic: true},
		{name: "shared store; passivation", sessions: 1, storage: ownership.StorageShared, passivates: true, atomic: true},
	} {
		t.Run(p.name, func(t *testing.T) {
			p.processes, p.requests = 1, [2]int{1, 0}
			p.compares = true
			exploreFully(t, &p)
		})
	}

	for _, p := range []plan{{name: "a target drops a member"}, {name: "a new mirror drops a member", pair: true}} {
		t.Run(p.name, func(t *testing.T) {
			p.processes, p.sessions = 1, 2
			p.blocks = 1
			dropsMember(&p)
			exploreFully(t, &p)
		})
	}
}

// A turn that the host hands back runs once, on whichever node has its process later. TestExploreMedium adds faults.
func TestExploreYields(t *testing.T) {
	for _, p := range yieldPlans([2]int{1, 0}, 0) {
		t.Run(p.name, func(t *testing.T) { exploreFully(t, &p) })
	}
}
