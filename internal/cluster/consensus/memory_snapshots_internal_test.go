package consensus

import (
	"testing"

	"github.com/hashicorp/raft"
)

// A node can receive the same snapshot repeatedly, from the leader and from other voters.
func TestMemorySnapshotsKeepTheLastOneClosed(t *testing.T) {
	t.Parallel()

	var store memorySnapshots

	for _, index := range []uint64{7, 7, 7, 7, 5, 8} {
		sink, err := store.Create(raft.SnapshotVersionMax, index, 1, raft.Configuration{}, 0, nil)
		if err != nil {
			t.Fatal(err)
		}

		if err := sink.Close(); err != nil {
			t.Fatal(err)
		}

		if _, _, err := store.Open(sink.ID()); err != nil {
			t.Errorf("Open(%s) after Close: %v", sink.ID(), err)
		}
	}

	if list, err := store.List(); err != nil || len(list) != keepSnapshots || list[0].Index != 8 {
		t.Errorf("List = %v, %v; want %d snapshots, the newest first", list, err, keepSnapshots)
	}
}
