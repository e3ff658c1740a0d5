package fsm

import (
	"bytes"
	"testing"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
)

// The storage of a shard's owner stays known through later starts of its node and snapshots.
func TestOwnerStorage(t *testing.T) {
	t.Parallel()

	for first, later := range map[ownership.Storage]ownership.Storage{
		ownership.StorageShared: ownership.StorageNone,
		ownership.StorageNone:   ownership.StorageShared,
		ownership.StorageLocal:  ownership.StorageShared,
	} {
		node := segue.NodeID{1}
		join := func(start uint64) ownership.Join {
			return ownership.Join{Node: node, Start: start, Name: "a", Release: "1", MaxLevel: 1, Hosting: true}
		}

		m := New(Hooks{})

		for i, cmd := range []ownership.Command{
			ownership.Genesis{Cluster: "x", ID: ownership.ClusterID{1}, Generation: 1, Shards: 4, Hash: ownership.ShardHash, Expect: 1},
			join(first.Tag(0x10)),
			ownership.Place{Shards: []segue.ShardID{0}, Node: node, Inc: 2},
			join(later.Tag(0x20)),
			join(later.Tag(0x30)),
		} {
			entry, err := ownership.Encode(cmd, 1, 1)
			if err != nil {
				t.Fatal(err)
			}

			m.Apply(uint64(i+1), time.Time{}, entry)

			var snapshot bytes.Buffer
			if _, err := m.Image().WriteTo(&snapshot); err != nil {
				t.Fatal(err)
			}

			m = New(Hooks{})
			if err := m.Restore(&snapshot); err != nil {
				t.Fatal(err)
			}
		}

		if got, inc := m.OwnerStorage(m.table.At(0)), m.table.Members[node].Inc; got != first || inc != 5 {
			t.Errorf("OwnerStorage = %d after the join of incarnation %d, want %d after that of 5", got, inc, first)
		}
	}
}
