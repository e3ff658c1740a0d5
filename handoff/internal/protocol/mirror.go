package protocol

import (
	"fmt"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff/internal/frame"
	"github.com/segue-cluster/segue/handoff/internal/record"
	"github.com/segue-cluster/segue/internal/view"
)

// A mirror stores what the owner does, over the stream of the session that made
// it one: the former source in a bake, or the target of a pairing. See
// docs/internals/mirrors.md.

// mayDeliver reports whether an answer may be given now: that of an owner, or one that came from
// the target of its session.
func (r *Replica) mayDeliver(p *process, u *heldReply, at Moment) bool {
	switch {
	case p.mode == Delegated && u.refusal == "" && at.Doubtful:
		return false // somebody else may have begun the process anew
	case p.mode != Local:
		return true
	case u.refusal == "" && !r.serves(at), r.cfg.Storage != nil && (p.disk&dirty != 0 || !r.disk.complete):
		return false
	case !r.holds(ruleConfirmBeforeRelease), !u.call.numbered() && !r.holds(ruleReadsWait):
		return true
	}

	return r.confirmed(p, u.ver)
}

// settle goes on with a process at its owner, as far as the mirror allows.
func (r *Replica) settle(p *process, at Moment, out *Effects) {
	if p.mode != Local {
		return
	}

	r.release(p, at, out)

	if p.wantFlip {
		r.freeze(p, out)
	}

	r.start(p, at, out)
}

func (r *Replica) settleAll(at Moment, out *Effects) {
	for _, p := range r.sorted() {
		r.settle(p, at, out)
	}
}

// swapBack hands a process to the mirror, which has it already: no state is
// sent. It waits until that is certain; meanwhile no turn starts.
func (r *Replica) swapBack(p *process, out *Effects) {
	if !p.wantFlip {
		out.add(Effect{Kind: EffectStill, Process: p.addr})
	}

	p.wantFlip = !r.confirmed(p, p.ver) && r.holds(ruleSwapConfirmed)
	if p.wantFlip {
		return
	}

	r.send(frame.Frame{Kind: frame.KindSwapBack, Process: p.addr, Ver: p.ver}, out)
	r.delegate(p, out)
}

// follows reports whether this node mirrors the owner over the stream of a
// session. The owner may know of the Commit before this node does.
func (r *Replica) follows(id segue.SessionID) bool {
	return id == r.session.ID && (r.session.Bake && r.role.source() || r.role == Mirroring) ||
		id == r.view.MirrorSession && r.view.Mirror == r.cfg.Self
}

// follow makes the source of a committed session the mirror of the owner.
func (r *Replica) follow(out *Effects) {
	r.become(Mirroring)
	r.handOver(true)
	r.target.upToDate = true
	out.add(Effect{Kind: EffectEnded, Session: r.session.ID, Detail: OutcomeCommitted})

	for _, p := range r.sorted() {
		r.release(p, Moment{}, out) // the owner has what they tell of

		for _, c := range p.queue { // held while the Abort was on its way
			r.redirect(c, out)
		}

		p.mode, p.active, p.queue = Mirror, false, nil
		r.collect(p)
	}

	if !r.linked {
		r.dismiss(out)
	}
}

// dismiss sends whoever waits for an answer of the owner there.
func (r *Replica) dismiss(out *Effects) {
	for _, p := range r.sorted() {
		for _, c := range p.sent {
			r.unanswered(c, out)
		}

		p.sent = nil
		r.collect(p)
	}

	r.forwarded = 0
}

// unanswered lets the callers of a forwarded request retry. A write may have run: after a
// redirect, a caller that then times out would report it as refused.
func (r *Replica) unanswered(c *call, out *Effects) {
	if c.numbered() {
		c.refuse(segue.ErrOutcomeUnknown.Code(), "the request was forwarded to the shard's new owner, which has not answered", out)
	} else {
		r.redirect(c, out)
	}
}

// appliedAsMirror follows the log while this node is the mirror.
func (r *Replica) appliedAsMirror(at Moment, out *Effects) {
	switch {
	case r.unlogged():
		r.appliedAsStandby(at, out)
	case r.owner(): // the owner died
		r.promote(at, out)
	case r.view.MirrorSession == r.session.ID:
		r.target.upToDate = true
		r.completeAsCopy()
	case r.view.Session.ID != r.session.ID: // else it is being made
		r.forget(out) // out of sync
	}
}

// updateFromOwner stores, then confirms.
func (r *Replica) updateFromOwner(f *frame.Frame, out *Effects) {
	if !r.follows(f.Session) {
		return
	}

	p := r.find(f.Process)
	if p == nil { // born at the owner
		p = &process{addr: f.Process, mode: Mirror}
		if r.role.source() {
			p.mode, p.active = Delegated, true
		}

		r.put(p)
	}

	if r.holds(ruleStoreBeforeConfirm) {
		r.store(p, f, out)
	}

	if p.broken == "" { // see [Replica.Taken]
		r.send(frame.Frame{Kind: frame.KindConfirm, Shard: f.Shard, Session: f.Session, Process: f.Process, Ver: f.Ver}, out)
	}
}

// Bury removes the mirror's records of ended processes once their replies have expired, so
// that a new process with the same address starts at version 1. The host calls it after
// [Replica.Sweep].
func (r *Replica) Bury(out *Effects) {
	if r.role != Owner || !r.mirrored() || r.mirror.lost || r.view.AssignedMirror == (view.Peer{}) { // a bake ends anyway
		return
	}

	for addr, p := range r.procs {
		if p.mode == Local && p.forgotten() && p.ver > 0 && r.confirmed(p, p.ver) {
			r.discard(p)
			r.send(frame.Frame{Kind: frame.KindDeath, Shard: r.cfg.Shard, Session: r.view.MirrorSession, Process: addr, Ver: p.ver}, out)
		}
	}
}

// buryForOwner forgets a process that has ended at its owner.
func (r *Replica) buryForOwner(f *frame.Frame, out *Effects) {
	p := r.procs[f.Process]
	if p == nil || p.mode != Mirror || p.ver > f.Ver {
		return
	}

	r.discard(p)
	out.add(Effect{Kind: EffectDrop, Process: p.addr})        // what was frozen here, or came in pieces
	r.put(&process{addr: p.addr, mode: Mirror, sent: p.sent}) // somebody may wait for an answer still
	r.collect(r.procs[f.Process])
}

// store keeps the state after a turn that ran elsewhere, if it is news.
func (r *Replica) store(p *process, f *frame.Frame, out *Effects) {
	if p.mode != Delegated && p.mode != Mirror || f.Record.Bytes == nil || f.Ver <= p.ver {
		return
	}

	if f.Record.Base != 0 {
		r.merge(p, f, out)
	} else {
		switch {
		case p.stored == nil: // what was frozen here is old now
			out.add(Effect{Kind: EffectDrop, Process: p.addr})
		case r.cfg.Free != nil && p.stored.Hash == (segue.Digest{}): // one with a hash came as a FLIP: the table may refer to it
			r.cfg.Free(p.stored.Bytes)
		}

		if p.stored == nil {
			p.stored = new(record.Sealed)
		}

		*p.stored, p.merged, p.broken = f.Record, false, ""
		r.updatePassive(p)
	}

	p.accepted = false

	existed := p.exists
	p.ver, p.exists = f.Ver, f.Exists

	if p.mode == Delegated {
		r.changed(p)
	}

	if f.Request.N != 0 {
		e := record.Entry{Client: f.Request.Client, N: f.Request.N, Ver: f.Ver, At: f.At, Reply: f.Reply}
		p.table.Put(e, r.cfg.Limits(p.addr.Kind))
	}

	r.persistFrame(p, f, existed)
}

// swapFromSource takes a process over that this node has as a mirror.
func (r *Replica) swapFromSource(f *frame.Frame, at Moment, out *Effects) {
	if r.role == Ready {
		r.become(Executing)
	}

	p := r.procs[f.Process]
	if p == nil || p.mode != Mirror || p.ver != f.Ver {
		// It cannot happen. What is forwarded for it waits for the Abort.
		if p == nil {
			p = &process{addr: f.Process, mode: Mirror}
			r.put(p)
		}

		r.nack(p, fmt.Sprintf("the mirror has version %d in mode %s, not %d", p.ver, p.mode, f.Ver), out)

		return
	}

	p.mode = Exec
	r.inherit(p)
	delete(r.target.roster, f.Process.String())

	switch {
	case p.disk&passive != 0:
	case p.stored == nil && !p.merged: // nothing has changed since it was frozen here
		out.add(Effect{Kind: EffectRestore, Process: p.addr})
	default:
		r.activateCopy(p, false, out)

		return
	}

	r.activated(p, out)
	r.start(p, at, out)
}
