package handoff

import (
	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/shard/coverage"
)

// Behind describes the copies that this node keeps of shards whose mirror it was, and which have no new one yet.
func (d *Driver) Behind() map[segue.ShardID]coverage.Standing {
	copies := map[segue.ShardID]coverage.Standing{}

	for _, s := range d.slots {
		if !s.behind.Load() {
			continue
		}

		d.Inspect(s.shard, func(r *Replica) {
			if r.IsBehind() {
				copies[s.shard] = r.StandingBehind()
			}
		})
	}

	return copies
}

// shedBehind drops such a copy if the node has no room for it.
func (d *Driver) shedBehind(s *slot) {
	if s.behind.Load() && !d.cfg.HasRoom() {
		d.with(s.shard, func(r *Replica, _ Moment, out *Effects) { r.ShedBehind(out) })
	}
}
