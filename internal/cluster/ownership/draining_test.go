package ownership_test

import (
	"testing"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
)

// A draining node receives no new shards, because once empty it may exit before a session ends.
func TestDrainingNodesReceiveNothing(t *testing.T) {
	f := formed(t, 2)
	f.place(a)

	opened := f.open(a, b, 1, false)
	f.want(ownership.Done, opened)

	f.want(ownership.Done, ownership.Drain{Node: b, Inc: f.inc(b), On: true})
	f.want(ownership.Done, opened) // asked again
	f.want(ownership.Done, abort(1))
	f.want(ownership.RefusedDraining, f.open(a, b, 2, false))
	f.want(ownership.RefusedDraining, ownership.Place{Shards: []segue.ShardID{1}, Node: b, Inc: f.inc(b)})

	f.fence(a)
	f.want(ownership.RefusedDraining, reassign(f, b, 1))

	if got := f.table.Losses; len(got) != 0 {
		t.Errorf("losses = %+v, want none of a command that was refused", got)
	}

	f.want(ownership.Done, ownership.Drain{Node: b, Inc: f.inc(b)})
	f.want(ownership.Done, reassign(f, b, 1))
}
