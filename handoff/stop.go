package handoff

import (
	"errors"
	"time"

	"github.com/segue-cluster/segue"
)

// agree negotiates the formats of a session. Incompatible schemas do not prevent a session
// whose shards are all being parked: the target stores what it cannot read.
func (d *Driver) agree(id segue.SessionID, peer Peer, manifest []byte, shards []segue.ShardID) error {
	err := d.cfg.Host.Agree(id, peer, manifest)
	if !errors.Is(err, segue.ErrRefused) {
		return err
	}

	for _, shard := range shards {
		parking := false
		d.Inspect(shard, func(r *Replica) { parking = r.View().Unread })
		if !parking {
			return err
		}
	}

	return nil
}

// Hurry ends the pacing of all outgoing sessions, for a node that must stop soon.
func (d *Driver) Hurry() { d.hurried.Store(true) }

// Stuck returns the turns of all owned shards that have run for at least the given time.
func (d *Driver) Stuck(least time.Duration) []StuckTurn {
	var list []StuckTurn

	now := d.cfg.Moment().Now

	for _, s := range d.slots {
		d.Inspect(s.shard, func(r *Replica) { list = append(list, r.Stuck(now, least)...) })
	}

	return list
}

// Abandon gives up a stuck turn and continues its process from a record. See [Replica.Abandon].
func (d *Driver) Abandon(t *StuckTurn, record Sealed) (lost bool) {
	d.at(segue.ShardOf(t.Process, d.cfg.Shards), t.Process, func(r *Replica, at Moment, out *Effects) {
		lost = r.Abandon(t, record, at, out)
	})

	return lost
}
