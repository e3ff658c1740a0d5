package handoff

import (
	"context"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff/internal/protocol"
)

const planInterval = 100 * time.Millisecond // how often the planner runs without being woken

// plan opens sessions for the shards that should be elsewhere, until ctx is
// done. At most one session per [sessionClass] is at work.
func (d *Driver) plan(ctx context.Context) {
	tick := time.NewTicker(planInterval)
	defer tick.Stop()

	sweep := time.NewTicker(protocol.SweepInterval)
	defer sweep.Stop()

	for {
		select {
		case <-ctx.Done():
			return
		case <-sweep.C:
			for _, s := range d.slots {
				d.with(s.shard, func(r *Replica, at Moment, out *Effects) {
					// Sweep expires cached replies. Without a lease the node cannot answer retries, so that time
					// does not count towards [Retention].
					if at.Lease {
						r.Sweep(at.Now)
						r.Bury(&s.barrier, out)
						r.Compare(out)
					}
				})
			}
		case <-d.wake:
			d.openSessions()
		case <-tick.C:
			for _, s := range d.slots {
				d.shedBehind(s)
			}

			d.openSessions()
		}
	}
}

// sessionKey is what the shards of one session have in common.
type sessionKey struct {
	to      Peer
	bake    bool
	pair    bool
	standby bool // the pairing replaces a mirror
	park    bool

	expedited bool // calls wait for the shards
}

func (k sessionKey) class() sessionClass { return sessionClass{to: k.to.Node, expedited: k.expedited} }

// sessionKeyOf returns the session that a shard needs, and whether it may begin now. The caller holds the shard's
// lock.
func (d *Driver) sessionKeyOf(s *slot, now time.Time) (sessionKey, bool) {
	v := s.replica.BorrowView()

	switch to, pair := s.replica.Destination(); {
	case to == (Peer{}):
	case v.MirrorSession != 0 && v.Mirror != to && (pair || !s.moves.holds(to, now)):
		return d.replacement(s, to, now)
	case pair:
		return sessionKey{to: to, pair: true}, !s.pairings.holds(to, now)
	case s.moves.holds(to, now):
	case v.MirrorSession != 0: // the shard moves to its mirror
		return sessionKey{to: to, bake: v.Redundant && !v.Unread, park: v.Unread}, true
	default:
		return sessionKey{to: to, bake: v.Bake, park: v.Unread}, true
	}

	return sessionKey{}, false
}

func (d *Driver) openSessions() {
	now := time.Now()
	ready := map[sessionKey]sessionPlan{}

	d.mu.Lock()
	last := segue.SessionID(d.applied)
	d.mu.Unlock()

	for _, s := range d.slots {
		if !s.wants.Load() {
			continue
		}

		mu := s.lock()
		v := s.replica.BorrowView()
		last = max(last, v.LastSession, segue.SessionID(v.Index))

		if w, ok := d.sessionKeyOf(s, now); ok {
			w.expedited = s.expedited(now)
			plan := ready[w]
			plan.add(d, s, w)
			ready[w] = plan
		}
		mu.Unlock()
	}

	for w, plan := range ready {
		if len(plan.shards) == 0 {
			continue
		}

		move, baked := sessionKey{to: w.to, expedited: w.expedited}, sessionKey{to: w.to, expedited: w.expedited, bake: true}
		if w.pair && (ready[move].selected > 0 || ready[baked].selected > 0) {
			continue // moves take priority over pairings
		}

		d.mu.Lock()
		_, busy := d.sessions[w.class()]
		// The ID exceeds the log index and all earlier sessions of these shards, and is unique on this node.
		d.lastID = max(d.lastID, last) + 1
		id := d.lastID
		d.mu.Unlock()

		if !busy {
			d.start(id, w, plan.shards)
		}
	}
}
