package handoff

import (
	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff/internal/record"
)

// Outboxes is what a node knows about the outboxes of the whole cluster. See [record.Outboxes].
type Outboxes = record.Outboxes

// AwaitsOutboxes reports whether this node keeps IDs of delivered messages, to recognize resends, that it may
// forget only once newer [Outboxes] show that the senders no longer have those messages.
func (d *Driver) AwaitsOutboxes() (awaits bool) {
	for _, s := range d.slots {
		d.Inspect(s.shard, func(r *Replica) { awaits = awaits || r.AwaitsOutboxes() })
	}

	return awaits
}

// OutboxShards returns the shards for which this node knows every message that can be resent: it alone runs their
// processes, and it has a lease and a working store.
func (d *Driver) OutboxShards() (shards []segue.ShardID) {
	at := d.cfg.Moment()

	for _, s := range d.slots {
		d.Inspect(s.shard, func(r *Replica) {
			at.Fault = d.storageFault(s)

			if r.HoldsOutboxes(at) {
				shards = append(shards, s.shard)
			}
		})
	}

	return shards
}

// ExpireMessages removes from a process's chain the IDs of received messages that their senders can no longer
// resend.
func (d *Driver) ExpireMessages(c *Chain, of segue.Address) {
	now := d.cfg.Moment().Now

	outboxes := &Outboxes{At: now}
	if d.cfg.Outboxes != nil {
		outboxes = d.cfg.Outboxes()
	}

	record.ExpireMessages(c, of, outboxes, now)
}
