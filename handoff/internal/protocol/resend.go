package protocol

import (
	"math"
	"slices"
	"time"

	"github.com/segue-cluster/segue"
)

// A message between processes is resent for as long as it is in its sender's outbox, which an
// outage prolongs without limit. Time alone therefore never expires its ID: that also takes
// [Outboxes] as proof. See docs/internals/records.md.

// Outboxes is what a node knows about the outboxes of the whole cluster. It is immutable.
type Outboxes struct {
	// At is a time by this node's clock. A message that ran before it cannot be resent, unless
	// Pending lists it. It is [math.MinInt64] while nothing is known.
	At int64
	// Pending has the IDs of the messages that were in an outbox at that time, by receiver.
	Pending map[segue.Address][]ClientID
}

// A proof is [Outboxes] for one receiver.
type proof struct {
	at      int64
	pending []ClientID
}

const (
	provesNothing = math.MinInt64
	provesAll     = math.MaxInt64
)

func (o *Outboxes) of(receiver segue.Address) proof { return proof{o.At, o.Pending[receiver]} }

// outboxes returns what the host knows. One without outboxes resends nothing.
func (r *Replica) outboxes() *Outboxes {
	if r.cfg.Outboxes == nil {
		return &Outboxes{At: provesAll}
	}

	return r.cfg.Outboxes()
}

// message reports whether e may be that of a message between processes, whose reply has no body.
func (e *Entry) message() bool {
	return e.Client.Once() && e.Reply.Body.Codec == CodecNone && (e.Reply.Body.Name != "" || e.Reply.Code != "")
}

// releases reports whether e may be forgotten.
func (p proof) releases(e *Entry, now int64) bool {
	return now-e.At >= int64(Retention) && (!e.message() || e.At < p.at && !slices.Contains(p.pending, e.Client))
}

// renew logs pending IDs again before they reach the front of the log, where whole blocks are dropped.
func (l *idLog) renew(pending []ClientID, now int64) {
	for _, id := range pending {
		if e := l.find(&Request{Client: id}); e != nil && now-e.At >= int64(Retention/2) {
			e.At = now
			l.remember(e)
		}
	}
}

// hasMessages reports whether the table may hold the ID of a message.
func (t *Table) hasMessages() bool {
	return t.log != nil || t.once.clients > 0 && slices.ContainsFunc(t.entries, func(e Entry) bool { return e.message() })
}

// needsTable reports whether the stored reply table of a passive process may still be needed.
func (r *Replica) needsTable(addr segue.Address, e passiveEntry) bool {
	expires := int64(e.expires) * int64(time.Second)
	if e.expires == 0 || expires > r.passive.now {
		return e.expires != 0
	}

	passivated, p := expires-int64(Retention)+r.outage, r.outboxes().of(addr)

	return r.passive.messages && (p.at <= passivated || len(p.pending) > 0)
}

// AwaitsOutboxes reports whether the last sweep left IDs that only newer [Outboxes] can expire.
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

// ExpireMessages drops the IDs of messages that cannot be resent from the chain of a process.
func ExpireMessages(c *Chain, of segue.Address, o *Outboxes, now int64) {
	p := o.of(of)
	if p.at != provesNothing {
		p.at += c.clock - now // a chain's clock is slower than the node's, which errs on the safe side
	}

	c.table.expire(c.clock, p)
}
