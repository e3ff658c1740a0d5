package handoff

import (
	"iter"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff/internal/protocol"
)

// Resumed is called instead of [Driver.Applied] when a log entry gives this node back a shard that its earlier
// incarnation checkpointed. It applies v, the shard's state in the log, and restores the processes in kept.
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

// PackedIdleTimes returns the idle times, where known, of the processes that arrived in a block and have not been
// unpacked into the host yet.
func PackedIdleTimes(r *Replica, now int64) iter.Seq2[segue.Address, time.Duration] {
	return protocol.PackedIdleTimes(r, now)
}
