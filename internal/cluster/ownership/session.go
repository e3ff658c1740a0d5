package ownership

import (
	"github.com/segue-cluster/segue"
)

// This file has the transitions of one shard's record. Each is a pure function of the record, the command and the
// status of nodes, and returns the new record and a refusal. A refusal leaves the record unchanged. They are
// specified in docs/internals/ownership.md.

// live reports whether an incarnation may still act.
type live func(segue.NodeID, segue.Incarnation) bool

func (s Shard) open(c Open, epoch segue.Epoch, index uint64, alive live) (Shard, Refusal) {
	switch {
	case s.Session.ID == c.Session && s.Session.From == c.From && s.Session.To == c.To:
		return s, Done // repeated command
	case s.Owner != c.From || s.OwnerInc != c.FromInc:
		return s, RefusedOwner
	case s.Epoch != epoch:
		return s, RefusedEpoch
	case s.Session.ID != 0:
		return s, RefusedOpen
	case c.Session <= s.LastSession:
		return s, RefusedStale
	case !alive(c.From, c.FromInc) || !alive(c.To, c.ToInc):
		return s, RefusedFenced
	case c.To == c.From:
		return s, RefusedArgument
	case s.Mirror.Session != 0 && (c.Pair || s.Mirror.Node != c.To || s.Mirror.Inc != c.ToInc):
		return s, RefusedMirror
	}

	s.Session = Session{
		ID: c.Session, From: c.From, FromInc: c.FromInc, To: c.To, ToInc: c.ToInc, Bake: c.Bake, Index: index,
		Pair: c.Pair,
	}
	s.LastSession, s.LastOutcome = c.Session, OutcomeOpen

	return s, Done
}

func (s Shard) commit(id segue.SessionID, index uint64, alive, serves live) (Shard, Refusal) {
	switch {
	case s.LastSession == id && s.LastOutcome == OutcomeCommitted:
		return s, Done // repeated command
	case s.Session.ID != id || id == 0:
		return s, RefusedSession
	case !alive(s.Session.From, s.Session.FromInc) || !alive(s.Session.To, s.Session.ToInc):
		return s, RefusedFenced
	case !serves(s.Session.To, s.Session.ToInc):
		return s, RefusedSuspended // the source has all state, so it keeps the shard while the target cannot serve
	}

	if s.Session.Pair {
		s.Mirror = Mirror{Node: s.Session.To, Inc: s.Session.ToInc, Session: id}
		s.Session, s.LastOutcome = Session{}, OutcomeCommitted
		s.Epoch = segue.Epoch(index)

		return s, Done
	}

	from := Mirror{Node: s.Session.From, Inc: s.Session.FromInc, Session: id}
	bake := s.Session.Bake
	s = s.pass(s.Session.To, s.Session.ToInc, index, OutcomeCommitted)

	if bake {
		s.Mirror = from
	}

	return s, Done
}

func (s Shard) abort(id segue.SessionID, index uint64, alive, serves live) (Shard, Refusal) {
	switch {
	case s.LastSession == id && s.LastOutcome == OutcomeAborted:
		return s, Done // repeated command
	case s.Session.ID != id || id == 0:
		return s, RefusedSession
	case !alive(s.Session.From, s.Session.FromInc):
		return s, RefusedFenced
	case !serves(s.Session.From, s.Session.FromInc):
		return s, RefusedSuspended // if the suspended source never returns, an abort would discard the only copy
	}

	// End the mirror too. A mirrored shard is handed off only to its mirror, which may therefore have run turns
	// that the abort discards.
	s.Session, s.Mirror = Session{}, Mirror{}
	s.LastOutcome = OutcomeAborted
	s.Epoch = segue.Epoch(index)

	return s, Done
}

func (s Shard) outOfSync(id segue.SessionID, alive, serves live) (Shard, Refusal) {
	switch {
	case s.Mirror.Session == 0 && s.LastSession == id:
		return s, Done // repeated command
	case s.Mirror.Session != id || id == 0:
		return s, RefusedNoMirror
	case s.Session.ID != 0:
		return s, RefusedOpen
	case !alive(s.Owner, s.OwnerInc):
		return s, RefusedFenced
	case !serves(s.Owner, s.OwnerInc):
		return s, RefusedSuspended // the owner is suspended, and the mirror must remain to take over
	}

	s.Mirror = Mirror{}

	return s, Done
}

func (s Shard) recover(c Recover, index uint64, alive, serves live) (Shard, Refusal) {
	switch {
	case s.Owner == c.To && s.OwnerInc == c.ToInc && s.Epoch > c.Shard.Epoch && s.Session.ID == 0:
		return s, Done // repeated command
	case s.Epoch != c.Shard.Epoch:
		return s, RefusedEpoch
	case s.Owner.IsZero() || serves(s.Owner, s.OwnerInc):
		return s, RefusedAlive
	case !alive(c.To, c.ToInc):
		return s, RefusedFenced
	case !serves(c.To, c.ToInc):
		return s, RefusedSuspended
	}

	target := s.Session.ID != 0 && s.Session.To == c.To && s.Session.ToInc == c.ToInc
	mirror := s.Mirror.Session != 0 && s.Mirror.Node == c.To && s.Mirror.Inc == c.ToInc

	switch {
	case !target && !mirror:
		return s, RefusedHeir
	case !mirror && alive(s.Owner, s.OwnerInc): // a suspended owner may return with processes that the target lacks
		return s, RefusedAlive
	}

	s = s.pass(c.To, c.ToInc, index, OutcomeRecovered)
	s.Known = c.Known

	return s, Done
}

func (s Shard) reassign(c Reassign, index uint64, heir bool, alive live) (Shard, Refusal) {
	switch {
	case s.Owner == c.To && s.OwnerInc == c.ToInc && s.Epoch > c.Shard.Epoch && s.Session.ID == 0:
		return s, Done // repeated command
	case s.Epoch != c.Shard.Epoch:
		return s, RefusedEpoch
	case s.Owner.IsZero() || alive(s.Owner, s.OwnerInc):
		return s, RefusedAlive
	case !alive(c.To, c.ToInc):
		return s, RefusedFenced
	case heir:
		return s, RefusedHeirLives
	}

	s = s.pass(c.To, c.ToInc, index, OutcomeReassigned)
	s.Lost += c.Lost
	s.Hold = Hold{} // the process that caused the hold died with the owner

	return s, Done
}

// pass makes a node the owner. It ends the mirror, and ends any open session with the given outcome.
func (s Shard) pass(to segue.NodeID, inc segue.Incarnation, index uint64, how Outcome) Shard {
	s.Owner, s.OwnerInc = to, inc
	s.Epoch = segue.Epoch(index)
	s.Session, s.Mirror = Session{}, Mirror{}
	s.Known = 0

	if s.LastOutcome == OutcomeOpen {
		s.LastOutcome = how
	}

	if s.Assigned == to {
		s.Assigned = segue.NodeID{}
		s.Cause = CauseNone
		s.Rollout = 0
	}

	return s
}

func (s Shard) unhold() Shard {
	s.Hold = Hold{}

	return s
}
