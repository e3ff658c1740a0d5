package protocol

import (
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff/internal/record"
)

// outboxes returns what the host knows. One without outboxes resends nothing.
func (r *Replica) outboxes() *record.Outboxes {
	if r.cfg.Outboxes == nil {
		return &record.Outboxes{At: record.ProvesAll}
	}

	return r.cfg.Outboxes()
}

// needsTable reports whether the stored reply table of a passive process may still be needed.
func (r *Replica) needsTable(addr segue.Address, e passiveEntry) bool {
	expires := int64(e.expires) * int64(time.Second)
	if e.expires == 0 || expires > r.passive.now {
		return e.expires != 0
	}

	passivated, p := expires-int64(record.Retention)+r.outage, record.ProofFor(r.outboxes(), addr)

	return r.passive.messages && (p.At <= passivated || len(p.Pending) > 0)
}

// AwaitsOutboxes reports whether the last sweep left IDs that only newer [record.Outboxes] can expire.
func AwaitsOutboxes(r *Replica) bool {
	return r.remembersMessages || r.passive.messages && Passive(r) > 0
}

// HoldsOutboxes reports whether this node alone runs the processes of a shard, and its store has
// what they acknowledge. Its host then knows every message that the shard can resend.
func HoldsOutboxes(r *Replica, at Moment) bool {
	if p := r.procs[r.disk.apart]; p != nil && p.work == workLoad {
		return false
	}

	return r.serves(at) && at.Fault == "" && r.disk.loading == 0 && (r.role == Owner || r.role == Opening || r.pairing())
}
