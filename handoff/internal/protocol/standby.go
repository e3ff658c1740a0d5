package protocol

import (
	"fmt"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff/internal/frame"
	"github.com/segue-cluster/segue/handoff/internal/record"
	"github.com/segue-cluster/segue/internal/view"
)

// A standby replaces a mirror without a moment in which the owner has the only copy. The
// log has room for one partner per shard, so the pairing with the standby runs before it is
// logged, while the mirror keeps receiving every update:
//
//  1. The owner copies each process to the standby. Replies then wait for both partners.
//  2. The owner seals the copy with CLOSE, and the standby confirms. From here on only a log
//     entry that the standby also sees releases the owner from waiting for it.
//  3. The owner proposes AssignMirror, OutOfSync and Open. If it is fenced between the last
//     two, the log names no heir, and the standby adopts the shard with Reassign.
//  4. The standby confirms again when it applies Open, and the owner proposes Commit.
//
// See docs/internals/mirrors.md.

type standbyPhase uint8

const (
	standbyNone     standbyPhase = iota
	standbyCopying               // either end may give up alone
	standbySealed                // CLOSE was sent or received
	standbyProposed              // the owner proposes the switch, or the standby the adoption
	standbyOpened                // owner: its log shows Open
)

// standby is the state of either end of a mirror replacement.
type standby struct {
	phase    standbyPhase
	epoch    segue.Epoch // at the start
	confirms int         // owner: those of steps 2 and 4
	copies   map[segue.Address]standbyCopy
}

// standbyCopy replaces the like-named fields of a process when the log shows Open.
type standbyCopy struct {
	confirmed uint64
	flip      segue.Digest
}

// unlogged reports whether the replica's session is a pairing that its log does not show yet.
func (r *Replica) unlogged() bool {
	return r.standby.phase != standbyNone && r.standby.phase != standbyOpened
}

// ReplaceMirror starts a pairing with a standby. It does nothing unless the replica is the
// owner, without a session, and its mirror is in sync.
func ReplaceMirror(r *Replica, s view.Session, out *Effects) bool {
	v := &r.view
	if r.role != Owner || v.Session.ID != 0 || s.ID <= v.LastSession || !r.mirrored() || r.mirrorLost || !r.synced || s.To != r.nextMirror() ||
		!r.movable() || !r.inMemory() {
		return false
	}

	r.become(Opening)

	s.Index = v.Index
	r.session, r.hello, r.linked, r.silent, r.closed, r.unmovable = s, true, true, false, false, nil
	r.standby = standby{phase: standbyCopying, epoch: v.Epoch, copies: map[segue.Address]standbyCopy{}}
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

	if !v.Redundant || !r.mirrored() || to == v.Mirror || to == r.cfg.Self {
		return view.Peer{}
	}

	return to
}

// standbyHas reports whether a reply about a version need not wait for a standby.
func (r *Replica) standbyHas(p *process, ver uint64) bool {
	return !p.paired || ver <= r.standby.copies[p.addr].confirmed || !r.holds(ruleStandbyConfirms)
}

// sentFlip notes the record of a process that went to the target of the session.
func (r *Replica) sentFlip(p *process, hash segue.Digest) {
	if r.unlogged() {
		r.standby.copies[p.addr] = standbyCopy{confirmed: r.standby.copies[p.addr].confirmed, flip: hash}
	} else {
		p.flip = hash
	}
}

// standbyFor returns the standby that needs the outcome of a starting turn, or the zero Peer.
func (r *Replica) standbyFor(p *process, c *call) view.Peer {
	if c.standby = 0; !p.paired || !r.unlogged() {
		return view.Peer{}
	}

	c.standby = r.session.ID

	return r.session.To
}

// updateAll sends the state after a turn to the mirror and the standby, each in its own format.
func (r *Replica) updateAll(p *process, c *call, res *Ran, out *Effects) {
	other := *res
	other.Record, other.Kept = record.Sealed{}, nil

	if s := res.Standby; s != nil {
		other.Record, other.Kept, other.Failed = s.Record, s.Kept, s.Failed
	}

	switch link := r.link(); link {
	case 0:
	case c.standby: // Open was applied during the turn
		r.update(p, c, &other, out)
	default:
		r.update(p, c, res, out)
	}

	switch {
	case !p.paired || !r.unlogged() || r.role == Aborting:
	case other.Record.Bytes == nil:
		Abort(r, r.session.ID, fmt.Sprintf("%s cannot be mirrored: %s", p.addr, other.Failed), false, p.addr, out)
	default:
		r.sentFlip(p, other.Record.Hash)
		r.sendUpdate(r.session.ID, p, c, &other, out)
	}
}

// standbyFrame handles the frames that are specific to a replacement, and reports whether f is one.
func (r *Replica) standbyFrame(f *frame.Frame, at Moment, out *Effects) bool {
	switch {
	case r.standby.phase == standbyNone || f.Session != r.session.ID:
		return false
	case r.role == Mirroring:
		return r.frameAsStandby(f, at, out)
	case f.Kind == frame.KindClose:
		Abort(r, f.Session, "the standby dropped its copy", false, segue.Address{}, out)
	case f.Kind != frame.KindConfirm:
		return false
	case f.Process == (segue.Address{}):
		r.standby.confirms++
		r.advanceSwitch(out)
	case r.unlogged():
		if p := r.procs[f.Process]; p != nil {
			c := r.standby.copies[p.addr]
			c.confirmed = max(c.confirmed, f.Ver)
			r.standby.copies[p.addr] = c
			r.stored(p, out)
			r.settle(p, at, out)
		}
	default:
		return false
	}

	return true
}

// seal tells the standby that it has every process.
func (r *Replica) seal(out *Effects) {
	r.standby.phase = standbySealed
	r.send(frame.Frame{Kind: frame.KindClose}, out)

	if !r.holds(ruleSealConfirmed) {
		r.advanceSwitch(out)
	}
}

// advanceSwitch proposes the owner's next log entries.
func (r *Replica) advanceSwitch(out *Effects) {
	switch s := &r.standby; {
	case s.phase == standbySealed:
		s.phase = standbyProposed
	case s.phase == standbyOpened && r.role == Committing && (s.confirms == 2 || !r.holds(ruleOpenConfirmed)):
		*s = standby{}
	default:
		return
	}

	out.add(Effect{Kind: EffectCommit, Session: r.session.ID})
}

// appliedWithStandby follows the log at the owner while the pairing is unlogged.
func (r *Replica) appliedWithStandby(at Moment, out *Effects) {
	switch v := &r.view; {
	case !r.owner():
		out.add(Effect{Kind: EffectEnded, Session: r.session.ID, Detail: outcomeRecovered})
		r.forget(out)
	case v.Session.ID == r.session.ID:
		r.switched(at, out)
	case v.Session.ID != 0 || v.Epoch != r.standby.epoch:
		Withdraw(r, r.session.ID, at, out)
	case r.standby.phase == standbyCopying && r.nextMirror() != r.session.To:
		Abort(r, r.session.ID, "the assignment changed", false, segue.Address{}, out)
	}
}

// switched continues as an ordinary pairing.
func (r *Replica) switched(at Moment, out *Effects) {
	for addr, p := range r.procs {
		c := r.standby.copies[addr]
		p.confirmed, p.flip = c.confirmed, c.flip
	}

	r.standby.phase, r.standby.copies = standbyOpened, nil
	r.synced, r.mirrorLost = true, r.role == Aborting

	if r.mirrorLost {
		out.add(Effect{Kind: EffectAbort, Session: r.session.ID, Detail: "the standby failed during the switch"})
	}

	r.appliedAsSource(at, out)
	r.advanceSwitch(out)
	r.settleAll(at, out)
}

// Withdraw ends an unlogged pairing at the owner: one that was not sealed, or that the log
// has ruled out.
func Withdraw(r *Replica, id segue.SessionID, at Moment, out *Effects) {
	if id != r.session.ID || !r.unlogged() || !r.role.source() {
		return
	}

	r.send(frame.Frame{Kind: frame.KindConfirm}, out) // from an owner, it lets the standby drop its copy
	r.aborted(at, out)
	r.appliedAsOwner(out)
	r.repair(at, out)
}

// StandBy makes this node the standby of an owner whose session is not in the log.
func StandBy(r *Replica, s view.Session, out *Effects) bool {
	v := &r.view
	if v.Owner != s.From || v.Session.ID != 0 || s.ID <= v.LastSession || v.MirrorSession == 0 || v.Mirror == r.cfg.Self {
		return false
	}

	if s.ID > r.session.ID {
		StandDown(r, out)
	}

	if r.stopStragglers(out); r.role != Idle {
		return false
	}

	r.standby = standby{phase: standbyCopying, epoch: v.Epoch}
	r.lastUnlogged = max(r.lastUnlogged, s.ID)
	r.enter(s, out)

	return true
}

func (r *Replica) frameAsStandby(f *frame.Frame, at Moment, out *Effects) bool {
	switch {
	case f.Kind == frame.KindConfirm: // withdrawn
		StandDown(r, out)
	case f.Kind == frame.KindClose && r.standby.phase == standbyCopying:
		r.standby.phase = standbySealed
		r.send(frame.Frame{Kind: frame.KindConfirm}, out)
		r.appliedAsStandby(at, out) // the owner may already be fenced
	default:
		return false
	}

	return true
}

// MayAdopt reports whether this node has a complete copy that its log does not show.
func MayAdopt(r *Replica) bool { return r.role == Mirroring && r.standby.phase >= standbySealed }

// StandDown drops the copy of a standby, unless its adoption may still be logged.
func StandDown(r *Replica, out *Effects) {
	if r.role == Mirroring && r.unlogged() && r.standby.phase != standbyProposed {
		r.send(frame.Frame{Kind: frame.KindClose}, out)
		r.forget(out)
	}
}

// appliedAsStandby follows the log at the standby.
func (r *Replica) appliedAsStandby(at Moment, out *Effects) {
	switch v := &r.view; {
	case r.owner() && MayAdopt(r):
		r.standby, r.mirror = standby{}, true
		r.promote(at, out)
	case r.owner(): // reassigned empty, with the loss recorded
		r.forget(out)
		r.become(Owner)
		r.acquire(at, out)
	case v.Epoch != r.standby.epoch:
		r.forget(out)
	case v.Session.ID == r.session.ID:
		r.standby = standby{}
		r.send(frame.Frame{Kind: frame.KindConfirm}, out)
	case v.Session.ID != 0, v.MirrorSession == 0 && v.AssignedMirror != r.cfg.Self && r.holds(ruleStandDown):
		StandDown(r, out) // Open may be refused in this state, and the owner continue alone
	case v.MirrorSession == 0 && v.OwnerFenced && r.standby.phase == standbySealed:
		r.standby.phase = standbyProposed
		out.add(Effect{Kind: EffectCommit, Session: r.session.ID})
	}
}
