package handoff

import (
	"context"

	"github.com/segue-cluster/segue"
)

// Report returns the number of processes in each shard that this node owns. Each quarantined process is reported
// as its own shard.
func (d *Driver) Report() map[segue.ShardID]uint64 {
	counts := map[segue.ShardID]uint64{}

	for _, s := range d.slots {
		mu := s.lock()

		if r := s.replica; r.Owns() && r.Role() != Idle && !r.Loading() {
			counts[s.shard] = uint64(r.Report())
		}

		mu.Unlock()
	}

	return counts
}

// announce records in Raft that a shard last reported as empty is getting a process. Otherwise the leader would
// report no loss if this node died before its next report. The caller holds the shard's lock.
func (d *Driver) announce(s *slot, e *Effect) {
	at, turn := ShardEpoch{Shard: s.shard, Epoch: s.replica.View().Epoch}, e.Turn

	d.spawn(func(ctx context.Context) {
		err := d.cfg.Announce(ctx, at)

		defer s.lock().Unlock()

		d.step(s, func(r *Replica, now Moment, out *Effects) {
			r.Announced(turn, err == nil)
			r.ResumeAnnounced(now, out)
		})
	})
}
