package liveness

import (
	"testing"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/cluster/internal/request"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
)

// A renewal that offers a shard can arrive after the leader has returned that shard to the sender.
func TestOfferedShardKeepsItsMirror(t *testing.T) {
	t.Parallel()

	node := segue.NodeID{1}
	table := &ownership.Table{Shards: []ownership.Shard{{Owner: node, OwnerInc: 9}, {Owner: node, OwnerInc: 9}}}
	renewal := &request.RenewBody{Node: node, Inc: 9, Counts: []request.CountBody{{Shard: 0}, {Shard: 1}}, KeptInc: 3, Kept: []segue.ShardID{0}}

	var r reports

	r.reset(nil)

	if err := r.record(table, renewal, func() error { return nil }); err != nil {
		t.Fatal(err)
	}

	for shard, want := range map[segue.ShardID]bool{0: false, 1: true} {
		if _, known := r.Mirrored(shard); known != want {
			t.Errorf("shard %d: known = %t, want %t", shard, known, want)
		}
	}
}
