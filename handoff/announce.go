package handoff

import (
	"context"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff/internal/protocol"
)

// CountKinds is [Replica.Count] by kind.
func CountKinds(r *Replica) map[string]int { return protocol.CountKinds(r) }

// Report returns the processes that this node owns in each shard. Each quarantined process is
// reported as its own shard.
func (d *Driver) Report() map[segue.ShardID]uint64 {
	counts := map[segue.ShardID]uint64{}

	for _, s := range d.slots {
		mu := s.lock()

		if r := s.replica; protocol.Owns(r) && r.Role() != Idle && !protocol.Loading(r) {
			if s.reported == 0 {
				s.reported = uint64(r.Report())
			}

			counts[s.shard] = s.reported
		}

		mu.Unlock()
	}

	return counts
}

// announce tells Raft that a shard is in use. The slot is locked.
func (d *Driver) announce(s *slot, e *Effect) {
	at, turn := ShardEpoch{Shard: s.shard, Epoch: s.replica.View().Epoch}, e.Turn

	d.spawn(func(ctx context.Context) {
		err := d.cfg.Announce(ctx, at)

		defer s.lock().Unlock()

		s.replica.Announced(turn, err == nil)
	})
}
