package protocol

import (
	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff/internal/frame"
	"github.com/segue-cluster/segue/internal/shard/view"
)

// The Raft log can name only one mirror or session target for a shard. To replace a mirror, the owner therefore
// first copies the shard to a standby in an unlogged pairing, and seals the complete copy with a CLOSE frame. It
// then proposes the switch: Raft entries that remove the old mirror and Open the pairing. If the owner dies
// between those two, the standby proposes to adopt the shard as its owner. See docs/internals/mirrors.md.

type replacementPhase uint8

const (
	phaseNone     replacementPhase = iota
	phaseCopying                   // either end may cancel on its own
	phaseSealed                    // CLOSE was sent or received
	phaseProposed                  // the owner proposes the switch, or the standby the adoption
	phaseOpened                    // owner: its log shows Open
)

// A replacement is the state of either end of a mirror replacement.
type replacement struct {
	phase    replacementPhase
	epoch    segue.Epoch // the shard's epoch when the replacement began
	confirms int         // owner: the standby's confirmations, first of CLOSE and then of Open
}

// Unlogged reports whether the replica's session is a pairing that its log does not show yet.
func (r *Replica) Unlogged() bool {
	return r.replacement.phase != phaseNone && r.replacement.phase != phaseOpened
}

// ReplaceMirror starts a pairing with a standby. It does nothing unless the replica is the
// owner, without a session, and its mirror is in sync.
func (r *Replica) ReplaceMirror(s view.Session, out *Effects) bool {
	v := &r.view
	if r.role != Owner || v.Session.ID != 0 || s.ID <= v.LastSession || !r.mirror.inSync() || s.To != r.nextMirror() ||
		!r.disk.movable() || !r.inMemory() {
		return false
	}

	s.Index = v.Index
	r.open(s, Opening)

	r.source.hello = true
	r.source.learner.copies = map[segue.Address]progress{}
	r.unmovable = nil
	r.replacement = replacement{phase: phaseCopying, epoch: v.Epoch}
	r.lastUnlogged = max(r.lastUnlogged, s.ID)
	r.send(frame.Frame{Kind: frame.KindHello, Index: s.Index}, out)

	return true
}

// nextMirror returns the node that should replace the mirror, or the zero Peer. A shard
// that moves is first mirrored at its target.
func (r *Replica) nextMirror() view.Peer {
	v := &r.view

	to := v.AssignedMirror
	if v.Assigned != (view.Peer{}) && !v.Held {
		to = v.Assigned
	}

	if !v.Redundant || !r.Mirrored() || to == v.Mirror || to == r.cfg.Self {
		return view.Peer{}
	}

	return to
}

// standbyFor returns the standby that needs the outcome of a starting turn, or the zero Peer.
func (r *Replica) standbyFor(p *process, c *call) view.Peer {
	c.standby = 0

	if !p.paired || !r.Unlogged() {
		return view.Peer{}
	}

	c.standby = r.session.ID

	return r.session.To
}

// replacementFrame handles the frames that are specific to a replacement, and reports whether f is one.
func (r *Replica) replacementFrame(f *frame.Frame, at Moment, out *Effects) bool {
	switch {
	case r.replacement.phase == phaseNone || f.Session != r.session.ID:
		return false
	case r.role == Mirroring:
		return r.frameAsStandby(f, at, out)
	case f.Kind == frame.KindClose:
		r.Retreat(f.Session, "the standby dropped its copy", false, out)
	case f.Kind == frame.KindConfirm && f.Process == (segue.Address{}):
		r.replacement.confirms++
		r.advanceSwitch(out)
	default:
		return false
	}

	return true
}

// advanceSwitch proposes the owner's next log entries.
func (r *Replica) advanceSwitch(out *Effects) {
	switch s := &r.replacement; {
	case s.phase == phaseSealed:
		s.phase = phaseProposed
	case s.phase == phaseOpened && r.role == Committing && (s.confirms == 2 || !r.holds(ruleOpenConfirmed)):
		*s = replacement{}
	default:
		return
	}

	out.add(Effect{Kind: EffectCommit, Session: r.session.ID})
}

// appliedUnlogged follows the log at the owner while the pairing is unlogged.
func (r *Replica) appliedUnlogged(at Moment, out *Effects) {
	switch v := &r.view; {
	case !r.Owns():
		out.add(Effect{Kind: EffectEnded, Session: r.session.ID, Detail: outcomeRecovered})
		r.forget(out)
	case v.Session.ID == r.session.ID, v.MirrorSession == r.session.ID: // a snapshot may skip to the standby's commit
		r.switched(at, out)
	case v.Session.ID != 0 || v.Epoch != r.replacement.epoch:
		r.WithdrawPairing(r.session.ID, at, out)
	case r.replacement.phase == phaseCopying && r.nextMirror() != r.session.To:
		r.Retreat(r.session.ID, "the assignment changed", false, out)
	}
}

// switched turns the replacement into an ordinary pairing, once the owner's log shows Open.
func (r *Replica) switched(at Moment, out *Effects) {
	learner, copies := &r.source.learner, r.source.learner.copies
	r.replacement.phase, learner.copies = phaseOpened, nil

	for addr, p := range r.procs { // the process entries tracked the old mirror's progress, and now track the standby's
		learner.setProgress(p, copies[addr].confirmed, copies[addr].hash)
	}

	if learner.lost {
		out.add(Effect{Kind: EffectAbort, Session: r.session.ID, Detail: "the standby failed during the switch"})
	}

	r.appliedAsSource(at, out)
	r.advanceSwitch(out)
	r.settleAll(at, out)
}

// WithdrawPairing ends an unlogged pairing at the owner: one that was not sealed, or that the log
// has ruled out.
func (r *Replica) WithdrawPairing(id segue.SessionID, at Moment, out *Effects) {
	if id != r.session.ID || !r.Unlogged() || !r.role.source() {
		return
	}

	r.send(frame.Frame{Kind: frame.KindConfirm}, out) // a CONFIRM from the owner tells the standby to drop its copy
	r.aborted(at, out)
	r.appliedAsOwner(out)
	r.repair(at, out)
}

// StandBy makes this node the standby of an owner whose session is not in the log.
func (r *Replica) StandBy(s view.Session, out *Effects) bool {
	v := &r.view
	if v.Owner != s.From || v.Session.ID != 0 || s.ID <= v.LastSession || v.MirrorSession == 0 || v.Mirror == r.cfg.Self {
		return false
	}

	if s.ID > r.session.ID {
		r.StandDown(out)
	}

	r.stopLateForwarding(out)

	if r.role != Idle {
		return false
	}

	r.replacement = replacement{phase: phaseCopying, epoch: v.Epoch}
	r.lastUnlogged = max(r.lastUnlogged, s.ID)
	r.enter(s, out)

	return true
}

func (r *Replica) frameAsStandby(f *frame.Frame, at Moment, out *Effects) bool {
	switch {
	case f.Kind == frame.KindConfirm: // the owner has canceled, see WithdrawPairing
		r.StandDown(out)
	case f.Kind == frame.KindClose && r.replacement.phase == phaseCopying:
		if r.declines(out) {
			r.StandDown(out)

			break
		}

		r.replacement.phase = phaseSealed
		r.send(frame.Frame{Kind: frame.KindConfirm}, out)
		r.appliedAsStandby(at, out) // the owner may already be fenced
	default:
		return false
	}

	return true
}

// MayAdopt reports whether this node has a complete copy that its log does not show.
func (r *Replica) MayAdopt() bool { return r.role == Mirroring && r.replacement.phase >= phaseSealed }

// OpensForOwner reports whether a standby should propose the Open of its pairing, because the owner has ended the old mirror and is
// suspended. The shard would otherwise wait for the owner's fence. If the log refuses an Open of the owner first, the standby drops
// its copy at the entry that caused the refusal, and so never commits a stale one.
func (r *Replica) OpensForOwner() bool {
	v := &r.view

	return r.MayAdopt() && v.MirrorSession == 0 && v.OwnerSuspended && r.replacement.phase == phaseSealed
}

// StandDown drops the copy of a standby, unless its adoption may still be logged.
func (r *Replica) StandDown(out *Effects) {
	if r.role == Mirroring && r.Unlogged() && r.replacement.phase != phaseProposed {
		r.send(frame.Frame{Kind: frame.KindClose}, out)
		r.forget(out)
	}
}

// appliedAsStandby follows the log at the standby.
func (r *Replica) appliedAsStandby(at Moment, out *Effects) {
	switch v := &r.view; {
	case r.Owns() && r.MayAdopt():
		r.target.upToDate = true
		r.promote(at, out)
	case r.Owns(): // the copy is incomplete: the leader assigned the shard here without state, and recorded the loss
		r.forget(out)
		r.admitSuccessor(&view.View{}, at, out)
	case v.Epoch != r.replacement.epoch:
		r.forget(out)
	case v.Session.ID == r.session.ID:
		r.target.upToDate = true
		r.replacement = replacement{}
		r.send(frame.Frame{Kind: frame.KindConfirm}, out)
		r.claim(out)
	case v.Session.ID != 0, v.MirrorSession == 0 && v.AssignedMirror != r.cfg.Self && r.holds(ruleStandDown):
		r.StandDown(out) // Raft may now refuse Open; the owner would then go on alone, and this copy become stale
	case v.MirrorSession == 0 && v.OwnerFenced && r.replacement.phase == phaseSealed:
		r.replacement.phase = phaseProposed
		out.add(Effect{Kind: EffectCommit, Session: r.session.ID})
		r.probeAdoption()
	case r.OpensForOwner():
		r.probeAdoption()
	}
}
