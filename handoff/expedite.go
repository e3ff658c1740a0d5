package handoff

import (
	"time"

	"github.com/segue-cluster/segue"
)

// expediteFor is how long [Driver.Expedite] affects the planner. A call that still waits repeats its request.
const expediteFor = time.Second

// A sessionClass has one session at work at a time. Each target has two, so that an expedited shard does not wait for a long session.
type sessionClass struct {
	to        segue.NodeID
	expedited bool
}

// Expedite reports that a call waits for a shard's move. The shard then overtakes the others of its session, and gets any further
// session without waiting for them. That changes only the order of moves, so it has no effect on a shard that is not to move.
func (d *Driver) Expedite(shard segue.ShardID) {
	if uint32(shard) >= d.cfg.Shards {
		return
	}

	s := d.slots[shard]

	d.with(shard, func(r *Replica, _ Moment, out *Effects) {
		now := time.Now()
		if !s.expedited(now) {
			d.nudge()
		}

		s.expeditedAt = now

		if x := d.session(s, r.Session().ID); x != nil && r.Role() == Flipping {
			x.promote(shard)
			r.ResumeProposal(x.id, out) // it must not wait for its group
		}
	})
}

// expedited reports whether a call waits for the shard's move. The caller holds the shard's lock.
func (s *slot) expedited(now time.Time) bool { return now.Sub(s.expeditedAt) < expediteFor }

// promote lets a shard overtake those for which no call waits. The caller holds the shard's lock.
func (x *session) promote(shard segue.ShardID) {
	x.mu.Lock()
	defer x.mu.Unlock()

	x.queue.promote(shard)
}
