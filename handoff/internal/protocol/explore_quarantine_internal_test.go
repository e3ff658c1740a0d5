package protocol

import "testing"

// docs/internals/verification.md holds while a process is not where its shard is,
// and after it has come home: because the shard came back, or because it could
// follow. One process cannot be activated at B at first.
//
// The race detector sees this search alone: if an action changed what its world shares
// with others, it would tell.
func TestExploreQuarantine(t *testing.T) {
	for _, p := range []plan{
		{name: "it follows its shard", home: true, kinds: "A"},
		{name: "its shard comes back", undo: true, kinds: "B"},
	} {
		t.Run(p.name, func(t *testing.T) {
			p.processes = 1
			p.requests = [2]int{1, 0}
			p.sessions = 2
			p.misfit = true
			p.atomic = true
			p.faults = 1

			exploreFully(t, &p)
		})
	}
}
