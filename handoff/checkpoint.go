package handoff

import (
	"maps"
	"slices"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff/internal/protocol"
	"github.com/segue-cluster/segue/internal/shard/view"
)

// Saved is a checkpointed shard. See [protocol.Saved].
type Saved = protocol.Saved

// Resumed is like [Driver.Restored] for a checkpoint without coverage.
func (d *Driver) Resumed(shard segue.ShardID, v view.View, kept []Kept) {
	d.Restored(shard, v, &Saved{Processes: kept})
}

// Cut calls f for those replicas of a shard and its quarantined processes that belong in a checkpoint, under their
// shared lock. The driver acknowledges nothing to a peer afterwards.
func (d *Driver) Cut(shard segue.ShardID, f func(id segue.ShardID, r *Replica)) {
	d.stopped.Store(true)

	home := d.slots[shard]
	defer home.lock().Unlock()

	for _, s := range slices.AppendSeq([]*slot{home}, maps.Values(home.apart)) {
		if holds, _ := s.replica.Holds(); holds {
			f(s.shard, s.replica)
		}
	}
}
