// Package shardstate derives the data plane's view of a shard from the ownership table. It is pure and imports
// neither plane's implementation, so the tests that exhaustively search the handoff protocol's states can use the
// same translation as a node.
package shardstate

import (
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/shard/view"
)

// ShardState is a shard's row in the ownership table, with the status of the nodes that it names.
type ShardState struct {
	ownership.Shard

	ID segue.ShardID
	// AssignedInc is the incarnation of the assigned node, 0 if it cannot take the
	// shard now.
	AssignedInc segue.Incarnation
	// MirrorInc is the incarnation of the assigned mirror, 0 if it cannot mirror the shard now.
	MirrorInc segue.Incarnation
	// SourceServes and TargetServes report whether each end of the open session may hold a lease.
	SourceServes, TargetServes bool
	// OwnerFenced means that the owner can never serve again.
	OwnerFenced bool
	// Bake means that the source becomes the mirror after a handoff to the assigned node.
	Bake bool
	// Pace says how the rollout that moves the shard slows its handoffs to limit the delay of calls.
	Pace ownership.Pace

	// Process is the address of the quarantined process that this row stands for. It is zero for an ordinary
	// shard.
	Process segue.Address
	// Divisible means that a process that cannot move may be quarantined.
	Divisible   bool
	quarantined bool // the row belongs to a process that is or was quarantined
	suspended   bool // the owner is live, but has no lease
	losses      ownership.LossSummary

	mirrorMayStay bool // see [view.View]
}

// Of returns the state of a shard in t.
func Of(t *ownership.Table, id segue.ShardID) ShardState {
	s := ShardState{Shard: *t.At(id), ID: id, Divisible: t.Level >= ownership.LevelQuarantine, losses: t.LossesOf(id)}
	if q := t.Isolated(id); q != nil {
		s.quarantined, s.Divisible = true, false

		if q.Process != "" {
			s.Process, _ = segue.ParseAddress(q.Process) // the address was validated before it entered the Raft log
		}
	}

	if a := t.Members[s.Assigned]; t.Serves(s.Assigned, a.Inc) {
		s.AssignedInc = a.Inc
	}

	if a := t.Members[s.AssignedMirror]; t.Serves(s.AssignedMirror, a.Inc) && !a.Draining {
		s.MirrorInc = a.Inc
	}

	if m := t.Members[s.Mirror.Node]; s.Mirror.Session != 0 {
		s.mirrorMayStay = !m.Draining && m.Release == t.Members[s.Owner].Release
	}

	s.OwnerFenced = !s.Owner.IsZero() && !t.Live(s.Owner, s.OwnerInc)
	s.suspended = t.Live(s.Owner, s.OwnerInc) && !t.Serves(s.Owner, s.OwnerInc)
	s.SourceServes = t.Serves(s.Session.From, s.Session.FromInc)
	s.TargetServes = t.Serves(s.Session.To, s.Session.ToInc)

	s.Bake = t.Bakes(id)

	if ro, ok := t.Rollout(s.Rollout); ok {
		s.Pace = ro.Pace

		if ro.Back() {
			s.Pace.MaxPause = 0 // a rollback must move every process, however long its pause
		}
	}

	return s
}

// Isolated reports whether s belongs to a process that is or was quarantined.
func Isolated(s *ShardState) bool { return s.quarantined }

// ViewOf translates the state of a shard at a log index for the data plane of node self.
func ViewOf(s *ShardState, index uint64, self view.Peer) view.View {
	v := view.View{
		Index: index, Owner: view.Peer{Node: s.Owner, Inc: s.OwnerInc}, Epoch: s.Epoch,
		Held: s.Hold.Reason != "" && s.Cause != ownership.CauseStop, LastSession: s.LastSession,
		Recovered: s.LastOutcome == ownership.OutcomeRecovered, Known: s.Known, Lossy: s.Lost > 0 || s.losses.Unlisted,
		Lossless: !s.losses.Unaccepted, Unaccepted: s.losses.Unaccepted,
		Lost: s.Lost, Accepted: max(s.Accepted, s.losses.Accepted), Redundant: !s.AssignedMirror.IsZero(), OwnerFenced: s.OwnerFenced,
		Mirror: view.Peer{Node: s.Mirror.Node, Inc: s.Mirror.Inc}, MirrorSession: s.Mirror.Session, MirrorMayStay: s.mirrorMayStay,
		Bake: s.Bake, Process: s.Process, Divisible: s.Divisible, Unread: s.Cause == ownership.CauseStop,
		OwnerSuspended: s.suspended, Unpaced: s.Pace.Off, MaxPause: time.Duration(s.Pace.MaxPause) * time.Millisecond,
	}

	if s.AssignedInc != 0 {
		v.Assigned = view.Peer{Node: s.Assigned, Inc: s.AssignedInc}
	}

	if s.MirrorInc != 0 {
		v.AssignedMirror = view.Peer{Node: s.AssignedMirror, Inc: s.MirrorInc}
	}

	if s.Session.ID != 0 {
		v.Session = view.Session{
			ID:   s.Session.ID,
			From: view.Peer{Node: s.Session.From, Inc: s.Session.FromInc},
			To:   view.Peer{Node: s.Session.To, Inc: s.Session.ToInc}, Index: s.Session.Index, Bake: s.Session.Bake,
			Pair: s.Session.Pair,
		}
		v.PartnerAway = (v.Session.From == self && !s.TargetServes) || (v.Session.To == self && !s.SourceServes)
	}

	return v
}
