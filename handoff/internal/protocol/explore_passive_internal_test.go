//go:build (scenarios || explore) && !race

package protocol

import (
	"cmp"
	"testing"

	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/shard/view"
)

// docs/internals/passivation.md: the invariants hold whenever processes leave memory and return.
// The large searches add faults.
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
		{name: "a shard is in memory before it moves", storage: ownership.StorageShared, storageOfB: ownership.StorageLocal},
	} {
		t.Run(p.name, func(t *testing.T) {
			p.processes = 1
			p.sessions = 1
			p.requests[0] = 1
			p.atomic = true
			p.storage = cmp.Or(p.storage, ownership.StorageLocal)
			p.passivates = true
			p.sabotage = p.name

			if res := explore(&p, smallBounds); res.violation == "" {
				t.Errorf("nothing was found: %s", res)
			} else {
				t.Log(res)
			}
		})
	}
}

// A process that returns from quarantine is read by itself, possibly while its shard is being loaded.
func TestProcessLoadsDuringItsShard(t *testing.T) {
	w := newWorld(&plan{processes: 1, sessions: 1, storage: ownership.StorageShared, passivates: true})
	r, addr := w.rep[nodeA], worldKinds[0]

	r.delist(addr)
	r.loadProcess(addr)
	r.load(view.Peer{})

	var out Effects

	r.Loaded(addr, &Loaded{Turn: r.procs[addr].turn, Processes: w.storedIn(w.disk(nodeA), addr)}, w.moment(nodeA), &out)

	if p := r.peek(addr); p == nil || !p.exists || p.work != workNone {
		t.Errorf("the loaded process is %+v, want one that exists and is idle", p)
	}
}
