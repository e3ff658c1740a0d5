package fsm

import (
	"bytes"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
)

func TestLineage(t *testing.T) {
	t.Parallel()

	const placed = 5 // the epoch of the first owner

	a, b := segue.NodeID{1}, segue.NodeID{2}
	shard := ownership.ShardEpoch{Epoch: placed}
	open := ownership.Open{Session: 1, From: a, FromInc: 2, To: b, ToInc: 3, Shards: []ownership.ShardEpoch{shard}}
	handoff := []ownership.Command{open, ownership.Commit{Session: 1, Shards: []ownership.Tally{{}}}}
	death := []ownership.Command{ownership.Fence{Node: a, Inc: 2}, ownership.Reassign{Shard: shard, To: b, ToInc: 3}}
	quarantine := []ownership.Command{open, ownership.Quarantine{Session: 1, Process: "k/p", Reason: "unfit"}}

	for name, tc := range map[string]struct {
		first ownership.Storage
		log   []ownership.Command
		shard segue.ShardID
		want  Lineage
	}{
		"handoff from memory":        {ownership.StorageNone, handoff, 0, Lineage{Generation: 1, Epoch: placed}},
		"handoff from a disk":        {ownership.StorageLocal, handoff, 0, Lineage{Generation: 1, Epoch: placed - 1}},
		"death with a disk":          {ownership.StorageLocal, death, 0, Lineage{Generation: 1, Epoch: placed}},
		"death with the database":    {ownership.StorageShared, death, 0, Lineage{Shared: true}},
		"quarantine on a disk":       {ownership.StorageLocal, quarantine, 1, Lineage{}},
		"quarantine in the database": {ownership.StorageShared, quarantine, 1, Lineage{Home: &HomeOwner{Node: a, Inc: 2, Generation: 1, Epoch: placed}}},
	} {
		join := func(node segue.NodeID, storage ownership.Storage) ownership.Join {
			return ownership.Join{Node: node, Start: storage.Tag(0x10), Name: node.String(), Release: "1", MaxLevel: ownership.MaxLevel, Hosting: true}
		}

		m := New(Hooks{})

		for i, cmd := range append([]ownership.Command{
			ownership.Genesis{Cluster: "x", ID: ownership.ClusterID{1}, Generation: 1, Shards: 1, Hash: ownership.ShardHash, Expect: 1},
			join(a, tc.first),
			join(b, ownership.StorageShared),
			ownership.SetLevel{Level: ownership.LevelQuarantine},
			ownership.Place{Shards: []segue.ShardID{0}, Node: a, Inc: 2},
		}, tc.log...) {
			entry, err := ownership.Encode(cmd, 1, 1)
			if err != nil {
				t.Fatal(err)
			}

			m.Apply(uint64(i+1), time.Time{}, entry)
		}

		var snapshot bytes.Buffer
		if _, err := m.Image().WriteTo(&snapshot); err != nil {
			t.Fatal(err)
		}

		restored := New(Hooks{})
		if err := restored.Restore(&snapshot); err != nil {
			t.Fatal(err)
		}

		if tc.shard == 0 {
			tc.want.Owners = []segue.Incarnation{2}
		}

		if diff := cmp.Diff(tc.want, restored.Lineage(tc.shard)); diff != "" {
			t.Errorf("%s (-want +got):\n%s", name, diff)
		}
	}
}
