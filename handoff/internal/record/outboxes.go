package record

import (
	"math"
	"slices"

	"github.com/segue-cluster/segue"
)

// A message between processes is resent for as long as it is in its sender's outbox, which an outage can prolong
// without limit. The receiver therefore forgets the message's ID only when it is old enough and [Outboxes] proves
// that the message has left the outbox. See docs/internals/records.md.

// Outboxes is what a node knows about the outboxes of the whole cluster. It is immutable.
type Outboxes struct {
	// At is a time by this node's clock. A message that ran before it cannot be resent, unless
	// Pending lists it. It is [math.MinInt64] while nothing is known.
	At int64
	// Pending has the IDs of the messages that were in an outbox at that time, by receiver.
	Pending map[segue.Address][]ClientID
}

// A Proof is [Outboxes] for one receiver.
type Proof struct {
	At      int64
	Pending []ClientID
	Ended   bool // the receiver has no state, so it keeps no late IDs
}

// The extremes of [Proof].At.
const (
	ProvesNothing = math.MinInt64
	ProvesAll     = math.MaxInt64
)

// ProofFor returns the part of o that concerns one receiver.
func ProofFor(o *Outboxes, receiver segue.Address) Proof {
	return Proof{At: o.At, Pending: o.Pending[receiver]}
}

// message reports whether e may belong to a message between processes, whose reply has no body.
func (e *Entry) message() bool {
	return e.Client.Once() && e.Reply.Body.Codec == CodecNone && (e.Reply.Body.Name != "" || e.Reply.Code != "")
}

// releases reports whether e may be forgotten.
func (p Proof) releases(e *Entry, now int64) bool {
	return now-e.At >= int64(e.retention()) && (!e.message() || (e.At < p.At && !slices.Contains(p.Pending, e.Client)))
}

// renew appends the IDs of pending messages to the log again once they are halfway to expiry. The log drops its
// oldest IDs in groups, and could not spare single ones.
func (l *IDLog) renew(pending []ClientID, now int64) {
	for _, id := range pending {
		if e := l.find(&Request{Client: id}); e != nil && now-e.At >= int64(Retention/2) {
			e.At = now
			l.remember(e)
		}
	}
}

// HasMessages reports whether the table may hold the ID of a message.
func (t *Table) HasMessages() bool {
	return t.log != nil || (t.once.clients > 0 && slices.ContainsFunc(t.entries, func(e Entry) bool { return e.message() }))
}

// ExpireMessages drops the IDs of messages that cannot be resent from the chain of a process.
func ExpireMessages(c *Chain, of segue.Address, o *Outboxes, now int64) {
	p := ProofFor(o, of)
	if p.At != ProvesNothing {
		// Convert p.At to the chain's clock. That clock skips long gaps between writes, so entries look younger
		// than they are, and never expire early.
		p.At += c.clock - now
	}

	c.table.Expire(c.clock, p)
}
