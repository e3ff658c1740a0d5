package memlimit

import "github.com/segue-cluster/segue"

const (
	longOutbox = 16 // undelivered messages of a process
	// CongestedMailbox is the number of requests that a process may queue from the level [Congested].
	CongestedMailbox = 4
)

// A Cause is the reason for a turn.
type Cause uint8

// The causes.
const (
	Read     Cause = iota // a query, or the arrival of the process
	Write                 // a call that may change the state
	Delivery              // a sent message or a timer, which works a backlog off
	Reserved              // an operator's request, a deletion or the node's bookkeeping, which is never refused
)

// A Turn describes what a turn needs.
type Turn struct {
	Process segue.Address
	Cause   Cause
	Outbox  int  // undelivered messages of the process
	Decodes int  // estimated size of the decoded state, in bytes; 0 if nothing is decoded
	Message bool // the turn delivers a message from another process's outbox
	Repacks bool // the decoded state can be freed after the turn
}

// refusedFrom returns the level from which a turn is refused regardless of how much it decodes, and whether there is such a
// level. Sent messages have none, because [growth] limits them.
func (t Turn) refusedFrom() (level Level, ever bool) {
	switch {
	case t.Cause == Write && t.Outbox >= longOutbox:
		return Low, true
	case t.Cause == Write && t.Outbox > 0:
		return Full, true
	case t.Cause == Delivery && t.Message:
		return 0, false
	}

	return Exhausted, t.Cause == Write || (t.Cause == Delivery && t.Outbox >= longOutbox)
}

// fits decides on a turn, given the bytes that other turns are decoding.
func (t Turn) fits(u Usage, decoding int64) bool {
	if from, ever := t.refusedFrom(); ever && u.Level() >= from {
		return false
	}

	if t.Decodes == 0 || t.Cause == Reserved || u.plus(uint64(decoding)+uint64(t.Decodes)).Level() < Congested {
		return true
	}

	switch {
	case decoding > 0:
		return false
	case u.Level() < Full: // ignore the estimate, which could otherwise block a large process forever
		return true
	case t.Repacks:
		return u.Level() < Exhausted || t.Cause == Delivery
	}

	return u.plus(uint64(t.Decodes)).Level() < Strained
}

// AdmitTurn returns an error if a turn must not run now. Otherwise the caller decodes the state, and then calls
// [Governor.Decoded].
func (g *Governor) AdmitTurn(t Turn) error {
	u := g.Usage()
	if t.fits(u, g.decoding.Add(int64(t.Decodes))-int64(t.Decodes)) && g.outboxes.admit(t, u.Level()) {
		return nil
	}

	g.Decoded(t)

	return g.refuse(u)
}

// Decoded releases the memory that [Governor.AdmitTurn] has reserved.
func (g *Governor) Decoded(t Turn) { g.decoding.Add(-int64(t.Decodes)) }
