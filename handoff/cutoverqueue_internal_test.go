package handoff

import (
	"slices"
	"testing"

	"github.com/segue-cluster/segue"
)

func TestPromotedShardsKeepTheOrderOfTheirRequests(t *testing.T) {
	t.Parallel()

	q := cutoverQueue{ready: []segue.ShardID{0, 1, 2, 3, 4, 5}}

	for _, shard := range []segue.ShardID{4, 2, 4, 9} {
		q.promote(shard)
	}

	q.takeReady()
	q.promote(4) // its cutovers have begun
	q.promote(5)

	if want := []segue.ShardID{2, 5, 0, 1, 3}; q.shard != 4 || !slices.Equal(q.ready, want) {
		t.Errorf("shard %d is current and %v are ready, want 4 and %v", q.shard, q.ready, want)
	}
}
