package api

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
)

func TestEarlierLossDoesNotHideFencedOwner(t *testing.T) {
	t.Parallel()

	id := segue.NodeID{1}
	table := &ownership.Table{
		Members: map[segue.NodeID]ownership.Member{id: {Name: "a", Inc: 2, Fenced: true}},
		Shards:  []ownership.Shard{{Owner: id, OwnerInc: 2, Lost: 3}, {Owner: id, OwnerInc: 2}},
	}

	if got := unservedByOwner(table, nil); got["a"] != 1 {
		t.Errorf("unservedByOwner = %v, want the one shard that is not counted as unowned", got)
	}
}

// The shard counts of a status do not cover quarantined processes.
func TestQuarantinedProcessOfAnAbsentOwnerIsUnserved(t *testing.T) {
	t.Parallel()

	home, holder := segue.NodeID{1}, segue.NodeID{2}

	for name, c := range map[string]struct {
		member ownership.Member
		absent bool
		want   map[string]int
	}{
		"serving":   {ownership.Member{Inc: 2}, false, map[string]int{}},
		"stopped":   {ownership.Member{Inc: 2}, true, map[string]int{"holder": 1}},
		"suspended": {ownership.Member{Inc: 2, Suspended: true}, false, map[string]int{"holder": 1}},
		"fenced":    {ownership.Member{Inc: 2, Fenced: true}, false, map[string]int{"holder": 1}},
		"restarted": {ownership.Member{Inc: 3}, false, map[string]int{"holder": 1}},
	} {
		c.member.Name = "holder"
		table := &ownership.Table{
			Members:     map[segue.NodeID]ownership.Member{home: {Inc: 1}, holder: c.member},
			Shards:      []ownership.Shard{{Owner: home, OwnerInc: 1}},
			Quarantined: []ownership.Quarantined{{Process: "c/k", Shard: ownership.Shard{Owner: holder, OwnerInc: 2}}},
		}

		if diff := cmp.Diff(c.want, unservedByOwner(table, map[segue.NodeID]bool{holder: c.absent})); diff != "" {
			t.Errorf("%s (-want +got):\n%s", name, diff)
		}
	}
}
