package leader

import (
	"testing"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/cluster/internal/lease"
	"github.com/segue-cluster/segue/cluster/internal/liveness"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
)

// A mirror may hold the only copy of its owner's state, so it ends only if the owner renews its lease after the
// decision to end it.
func TestMirrorOutlivesItsOwner(t *testing.T) {
	now := int64(1)
	table := ownership.New()
	table.Shards = []ownership.Shard{{Owner: segue.NodeID{1}, OwnerInc: 7}}
	table.Members[segue.NodeID{1}] = ownership.Member{Node: segue.NodeID{1}, Inc: 7}

	l := &liveness.Leases{Grantor: lease.NewGrantor(5 * time.Second), Now: func() int64 { return now }}
	l.Lead(now)

	w := &work{Subsystem: &Subsystem{live: &liveness.Subsystem{Leases: l}}}
	look := func(what string, wanted, want bool) {
		t.Helper()

		now++
		w.looks++

		var cmds []ownership.Command
		if wanted {
			cmds = append(cmds, ownership.OutOfSync{Session: 3, Shards: []segue.ShardID{0}})
		}

		if got := len(w.deferUnmirroring(table, cmds)) > 0; got != want {
			t.Errorf("%s: the mirror ends: %v, want %v", what, got, want)
		}
	}
	hear := func() {
		t.Helper()

		now++
		if err := l.Grant(new(table.Members[segue.NodeID{1}]), now); err != nil {
			t.Fatal(err)
		}
	}

	hear()
	look("heard before", true, false)
	look("silent", true, false)
	hear()
	look("heard", true, true)
	look("not wanted any more", false, false)
	look("wanted again", true, false)
	hear()
	look("heard again", true, true)
}
