package ownership_test

import (
	"fmt"
	"testing"

	"github.com/segue-cluster/segue/internal/cluster/ownership"
)

// The positions of many nodes displace only each other.
func TestClusterNotesHaveTheirOwnLimit(t *testing.T) {
	t.Parallel()

	table := ownership.New()
	table.Apply(1, ownership.Genesis{Cluster: "x", ID: ownership.ClusterID{1}, Generation: 1, Shards: 1, Hash: ownership.ShardHash, Expect: 1})

	write := func(n ownership.Note) { table.Apply(table.Index+1, n.Command()) }
	kept := []ownership.Note{{Revision: 1, Key: "hook", Version: 1}, {Revision: ownership.ClusterNotes, Key: "store", Version: 1}}

	for _, n := range kept {
		write(n)
	}

	for i := range 3 * ownership.MaxMembers {
		write(ownership.Note{Revision: ownership.ClusterNotes, Key: fmt.Sprint("position/", i), Version: 1})
	}

	for _, n := range kept {
		if got := table.Note(n.Revision, n.Key); got != n {
			t.Errorf("note %s is %+v", n.Key, got)
		}
	}

	if want := len(kept) + 2*ownership.MaxMembers; len(table.Notes) != want || table.Notes[len(kept)].Key != "position/1024" {
		t.Errorf("%d notes remain from %s on, want %d", len(table.Notes), table.Notes[len(kept)].Key, want)
	}
}
