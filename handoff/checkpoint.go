package handoff

import (
	"iter"
	"maps"
	"slices"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff/internal/protocol"
	"github.com/segue-cluster/segue/internal/shard/coverage"
)

// Saved is a checkpointed shard. See [protocol.Saved].
type Saved = protocol.Saved

// Resumed is like [Driver.Restored] for a checkpoint without coverage.
func (d *Driver) Resumed(shard segue.ShardID, v View, kept []Kept) {
	d.Restored(shard, v, &Saved{Processes: kept})
}

// KeptCoverage returns the coverage of the processes that [Replica.Keep] lists.
func KeptCoverage(r *Replica) coverage.Coverage { return protocol.KeptCoverage(r) }

// Opened is like [Replica.Admitted], but is also true if the Raft log has recorded losses that are not accepted yet.
func Opened(r *Replica) bool { return protocol.Opened(r) }

// Includes reports whether an owner has loaded its shard with every write up to a position, and has lost no process.
func Includes(r *Replica, at coverage.Position) bool { return protocol.Includes(r, at) }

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

// PackedIdleTimes returns the idle times, where known, of the processes that arrived in a block and have not been
// unpacked into the host yet.
func PackedIdleTimes(r *Replica, now int64) iter.Seq2[segue.Address, time.Duration] {
	return protocol.PackedIdleTimes(r, now)
}
