package handoff

import (
	"iter"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff/internal/protocol"
)

// Resumed is [Driver.Applied] for the view that returns to this node a shard that an earlier
// incarnation checkpointed.
func (d *Driver) Resumed(shard segue.ShardID, v View, kept []Kept) {
	if uint32(shard) < d.cfg.Shards {
		d.with(shard, func(r *Replica, at Moment, out *Effects) {
			r.Applied(v, at, out)
			protocol.Restore(r, kept, at, out)
		})
	} else {
		d.appliedQuarantined(d.slots[shard], v, kept)
	}

	d.nudge()
}

// PackedIdleTimes returns the known idle times of the processes that the host has not seen.
func PackedIdleTimes(r *Replica, now int64) iter.Seq2[segue.Address, time.Duration] {
	return protocol.PackedIdleTimes(r, now)
}
