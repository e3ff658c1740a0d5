//go:build explore && !race

package protocol

import "testing"

// The larger configurations of docs/internals/verification.md that concern a
// forward session.
func exploreLargeForward(t *testing.T) {
	plans := []plan{
		{name: "1 process that is not born yet; clients 1+1; 1 fault", processes: 1, requests: [2]int{1, 1}, faults: 1, sessions: 1, born: true},
		{name: "1 process; clients 1+1; 2 sessions in a row; 1 fault", processes: 1, requests: [2]int{1, 1}, faults: 1, sessions: 2},
		{name: "2 processes; 1 request each; 1 fault", processes: 2, requests: [2]int{1, 0}, faults: 1, sessions: 1},
		{name: "1 process; a write and a read; 2 faults", processes: 1, requests: [2]int{1, 1}, reads: true, faults: 2, sessions: 1},
		{name: "1 process; clients 2+2; 1 fault", processes: 1, requests: [2]int{2, 2}, faults: 1, sessions: 1, partial: true},
		{name: "1 process; clients 1+1; 2 sessions in a row; 2 faults", processes: 1, requests: [2]int{1, 1}, faults: 2, sessions: 2},
		{name: "2 processes; 1 request each; 2 faults", processes: 2, requests: [2]int{1, 0}, faults: 2, sessions: 1, atomic: true, partial: true},
		{name: "2 processes; clients 1+1 each; 1 fault", processes: 2, requests: [2]int{1, 1}, faults: 1, sessions: 1, atomic: true, partial: true},
		{name: "1 process; clients 2+2; 2 faults", processes: 1, requests: [2]int{2, 2}, faults: 2, sessions: 1, partial: true},
	}

	exploreAll(t, plans, 1_000_000)
}

// Those that concern a bake and the way back out of it.
func exploreLargeBake(t *testing.T) {
	plans := []plan{
		{name: "1 process; 1 request; bake and undo; 1 fault", processes: 1, requests: [2]int{1, 0}, faults: 1, sessions: 2, bake: true, undo: true, partial: true},
		{name: "1 process; clients 1+1; undo; 1 fault", processes: 1, requests: [2]int{1, 1}, faults: 1, sessions: 2, bake: true, baked: true, undo: true, partial: true},
		{name: "1 process that is not born yet; clients 1+1; undo; 1 fault", processes: 1, requests: [2]int{1, 1}, faults: 1, sessions: 2, bake: true, baked: true, undo: true, born: true, partial: true},
		{name: "1 process; 1 request; undo; 2 faults", processes: 1, requests: [2]int{1, 0}, faults: 2, sessions: 2, bake: true, baked: true, undo: true},
		{name: "2 processes; 1 request each; undo; 1 fault", processes: 2, requests: [2]int{1, 0}, faults: 1, sessions: 2, bake: true, baked: true, undo: true, atomic: true, partial: true},
		{name: "1 process; a write and a read; undo; 2 faults", processes: 1, requests: [2]int{1, 1}, reads: true, faults: 2, sessions: 2, bake: true, baked: true, undo: true, atomic: true, partial: true},
		{name: "1 process; clients 1+1; bake and undo; 1 fault", processes: 1, requests: [2]int{1, 1}, faults: 1, sessions: 2, bake: true, undo: true, partial: true},
	}

	exploreAll(t, plans, 1_000_000)
}

// Those that concern a process that leaves its shard.
func exploreLargeQuarantine(t *testing.T) {
	plans := []plan{
		{name: "it follows its shard; 1 fault", processes: 1, requests: [2]int{1, 0}, faults: 1, sessions: 2, atomic: true, misfit: true, home: true},
		{name: "its shard comes back; 1 fault", processes: 1, requests: [2]int{1, 0}, faults: 1, sessions: 2, atomic: true, misfit: true, undo: true},
		{name: "both come back; no fault", processes: 1, requests: [2]int{1, 0}, sessions: 3, atomic: true, misfit: true, home: true, undo: true},
		{name: "its shard bakes and comes back; 1 fault", processes: 1, requests: [2]int{1, 0}, faults: 1, sessions: 2, atomic: true, misfit: true, undo: true, bake: true},
		{name: "2 processes; no fault", processes: 2, requests: [2]int{1, 0}, sessions: 2, atomic: true, misfit: true, home: true},
		{name: "it follows its shard; 2 faults", processes: 1, requests: [2]int{1, 0}, faults: 2, sessions: 2, atomic: true, misfit: true, home: true, partial: true},
		{name: "its shard comes back; 2 faults", processes: 1, requests: [2]int{1, 0}, faults: 2, sessions: 2, atomic: true, misfit: true, undo: true, partial: true},
	}

	exploreAll(t, plans, 400_000)
}

// Those of processes that travel in pieces, after whose turns only changes are sent.
func exploreLargeProcesses(t *testing.T) {
	plans := []plan{
		{name: "clients 1+1; 1 fault", processes: 1, requests: [2]int{1, 1}, faults: 1, sessions: 1, large: true},
		{name: "clients 1+1; 2 sessions in a row; 1 fault", processes: 1, requests: [2]int{1, 1}, faults: 1, sessions: 2, large: true, partial: true},
		{name: "clients 1+1; bake and undo; 1 fault", processes: 1, requests: [2]int{1, 1}, faults: 1, sessions: 2, bake: true, undo: true, large: true, atomic: true, partial: true},
		{name: "it is quarantined and follows; 1 fault", processes: 1, requests: [2]int{1, 1}, faults: 1, sessions: 2, atomic: true, misfit: true, home: true, large: true, partial: true},
	}

	exploreAll(t, plans, 200_000)
}

const (
	maxCompleteStates = 5_000_000 // of a plan that is not partial
	minPartialStates  = 100_000   // of one that is; fewer mean that the model has lost steps
)

// exploreAll requires the recorded outcome of each plan. It searches a partial one up to
// partialStates, and any other completely.
func exploreAll(t *testing.T, plans []plan, partialStates int) {
	t.Helper()

	for _, p := range plans {
		t.Run(p.name, func(t *testing.T) {
			b := bounds{states: maxCompleteStates, memory: 8 << 30}
			if p.partial {
				b.states = partialStates
			}

			res := explore(&p, b)
			t.Log(res)

			switch {
			case res.violation != "":
				t.Errorf("%s%s", res, res.story())
			case !p.partial && !res.complete:
				t.Error("the search is no longer complete")
			case p.partial && res.states < minPartialStates:
				t.Errorf("the search is complete, but the plan is recorded as having at least %d states", minPartialStates)
			}
		})
	}
}

// Those that concern a mirror that is made by a pairing, and the way to it.
func exploreLargePairing(t *testing.T) {
	plans := []plan{
		{name: "1 process; 1 request; it moves to its mirror; 1 fault", processes: 1, requests: [2]int{1, 0}, faults: 1, sessions: 2, pair: true, baked: true, undo: true},
		{name: "1 process; 1 request; 1 pairing; a node is suspended; 1 fault", processes: 1, requests: [2]int{1, 0}, faults: 1, sessions: 1, pair: true, suspends: true},
		{name: "1 process that is not born yet; clients 1+1; 1 pairing; 1 fault", processes: 1, requests: [2]int{1, 1}, faults: 1, sessions: 1, pair: true, born: true},
		{name: "1 process; a write and a read; 1 pairing; 2 faults", processes: 1, requests: [2]int{1, 1}, reads: true, faults: 2, sessions: 1, pair: true, partial: true},
		{name: "2 processes; 1 request each; 1 pairing; 1 fault", processes: 2, requests: [2]int{1, 0}, faults: 1, sessions: 1, pair: true},
		{name: "1 process; 1 request; 2 pairings; 2 faults", processes: 1, requests: [2]int{1, 0}, faults: 2, sessions: 2, pair: true, partial: true},
		{name: "1 process; clients 1+1; 2 pairings; 1 fault", processes: 1, requests: [2]int{1, 1}, faults: 1, sessions: 2, pair: true},
		{name: "1 process; 1 request; a pairing, and a move to the mirror; 1 fault", processes: 1, requests: [2]int{1, 0}, faults: 1, sessions: 2, pair: true, undo: true, atomic: true, partial: true},
	}

	exploreAll(t, plans, 200_000)
}

// Those in which nodes are suspended and resume.
func exploreLargeSuspend(t *testing.T) {
	plans := []plan{
		{name: "1 process; clients 1+1; 1 fault", processes: 1, requests: [2]int{1, 1}, faults: 1, sessions: 1, partial: true},
		{name: "1 process; 1 request; bake; 1 fault", processes: 1, requests: [2]int{1, 0}, faults: 1, sessions: 1, bake: true},
		{name: "1 process; 1 request; undo; 1 fault", processes: 1, requests: [2]int{1, 0}, faults: 1, sessions: 2, bake: true, baked: true, undo: true, partial: true},
		{name: "1 process; a write and a read; undo; 1 fault", processes: 1, requests: [2]int{1, 1}, reads: true, faults: 1, sessions: 2, bake: true, baked: true, undo: true, atomic: true, partial: true},
		{name: "2 processes; 1 request each; 1 fault", processes: 2, requests: [2]int{1, 0}, faults: 1, sessions: 1, atomic: true, partial: true},
		{name: "1 process; 1 request; 2 faults", processes: 1, requests: [2]int{1, 0}, faults: 2, sessions: 1, atomic: true, partial: true},
		{name: "1 process; 1 request; undo; 2 faults", processes: 1, requests: [2]int{1, 0}, faults: 2, sessions: 2, bake: true, baked: true, undo: true, atomic: true, partial: true},
	}

	for i := range plans {
		plans[i].suspends, plans[i].frames = true, true
	}

	exploreAll(t, plans, 1_000_000)
}

// Those in which processes may travel in blocks.
func exploreLargeBlocks(t *testing.T) {
	plans := []plan{
		{name: "1 process; 1 request; bake and undo; 1 fault", processes: 1, requests: [2]int{1, 0}, faults: 1, sessions: 2, bake: true, undo: true, blocks: 1, partial: true},
		{name: "1 process; 1 request; 2 blocks; 2 sessions; 1 fault", processes: 1, requests: [2]int{1, 0}, faults: 1, sessions: 2, blocks: 2, partial: true},
		{name: "1 process; a write and a read; 1 fault", processes: 1, requests: [2]int{1, 1}, reads: true, faults: 1, sessions: 1, blocks: 1},
		{name: "2 processes; 1 request each; 1 fault", processes: 2, requests: [2]int{1, 0}, faults: 1, sessions: 1, atomic: true, blocks: 1},
		{name: "1 process; a write and a read; pairing; 1 fault", processes: 1, requests: [2]int{1, 1}, reads: true, faults: 1, sessions: 1, pair: true, blocks: 1},
		{
			name: "1 process; 1 request; pairing and exchange; a crash", processes: 1, requests: [2]int{1, 0}, faults: 1, sessions: 2,
			pair: true, undo: true, bake: true, atomic: true, blocks: 1, kinds: "AB",
		},
		{
			name: "1 process; 2 requests; pairing and exchange", processes: 1, requests: [2]int{2, 0}, sessions: 2,
			pair: true, undo: true, bake: true, atomic: true, blocks: 1,
		},
	}

	exploreAll(t, plans, 1_000_000)
}

// Those in which a process is parked and returns.
func exploreLargeParking(t *testing.T) {
	plans := parkingPlans(1, "ABablo")
	for i := range plans {
		plans[i].partial = plans[i].home
	}

	exploreAll(t, plans, 400_000)
}
