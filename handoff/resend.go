package handoff

import (
	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff/internal/protocol"
	"github.com/segue-cluster/segue/handoff/internal/record"
)

// Outboxes is what a node knows about the outboxes of the whole cluster. See [record.Outboxes].
type Outboxes = record.Outboxes

// AwaitsOutboxes reports whether this node remembers IDs that only newer [Outboxes] can expire.
func (d *Driver) AwaitsOutboxes() (awaits bool) {
	for _, s := range d.slots {
		d.Inspect(s.shard, func(r *Replica) { awaits = awaits || protocol.AwaitsOutboxes(r) })
	}

	return awaits
}

// OutboxShards returns the shards whose processes run only on this node, with a lease and a working store.
func (d *Driver) OutboxShards() (shards []segue.ShardID) {
	at := d.cfg.Moment()

	for _, s := range d.slots {
		d.Inspect(s.shard, func(r *Replica) {
			at.Fault = d.storageFault(s)

			if protocol.HoldsOutboxes(r, at) {
				shards = append(shards, s.shard)
			}
		})
	}

	return shards
}

// ExpireMessages drops the IDs of messages that cannot be resent from the chain of a process.
func (d *Driver) ExpireMessages(c *Chain, of segue.Address) {
	now := d.cfg.Moment().Now

	outboxes := &Outboxes{At: now}
	if d.cfg.Outboxes != nil {
		outboxes = d.cfg.Outboxes()
	}

	record.ExpireMessages(c, of, outboxes, now)
}
