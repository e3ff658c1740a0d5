package checkpoint_test

import (
	"maps"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/file/checkpoint"
)

// A node stopped before it knew that one process was quarantined, and that another one
// had come home.
func TestRegroup(t *testing.T) {
	t.Parallel()

	const shards = 16

	var (
		left, back = "purse/left", "purse/back"
		homeOf     = func(address string) segue.ShardID {
			addr, err := segue.ParseAddress(address)
			if err != nil {
				t.Fatal(err)
			}

			return segue.ShardOf(addr, shards)
		}
		kept = func(id segue.ShardID, processes ...string) checkpoint.Shard {
			s := checkpoint.Shard{ID: id}
			for _, p := range processes {
				s.Processes = append(s.Processes, checkpoint.Process{Address: p})
			}

			return s
		}
	)

	if homeOf(left) == homeOf(back) {
		t.Fatal("they have one shard")
	}

	held := map[segue.ShardID]checkpoint.Shard{
		homeOf(left): kept(homeOf(left), left), homeOf(back): kept(homeOf(back)), shards: kept(shards, back),
	}
	checkpoint.Regroup(held, shards, map[segue.ShardID]segue.Address{shards + 1: {Kind: "purse", Key: "left"}})

	got := map[segue.ShardID][]string{}
	for _, id := range slices.Sorted(maps.Keys(held)) {
		got[id] = []string{}
		for _, p := range held[id].Processes {
			got[id] = append(got[id], p.Address)
		}
	}

	want := map[segue.ShardID][]string{homeOf(left): {}, homeOf(back): {back}, shards + 1: {left}}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("what is kept by shard (-want +got):\n%s", diff)
	}
}
