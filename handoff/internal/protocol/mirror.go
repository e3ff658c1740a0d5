package protocol

import (
	"fmt"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff/internal/frame"
	"github.com/segue-cluster/segue/handoff/internal/record"
	"github.com/segue-cluster/segue/internal/shard/view"
)

// A mirror is the former source in a bake, or the target of a pairing: a session that copies each process
// while its source stays the owner. See docs/internals/mirrors.md.

// mayDeliver reports whether a reply may be sent now.
func (r *Replica) mayDeliver(p *process, u *heldReply, at Moment) bool {
	switch {
	case p.mode == Delegated && u.refusal == "" && at.Doubtful:
		return false // this node may be fenced by now, and a new owner may have recreated the process
	case p.mode != Local:
		return true
	case u.refusal == "" && !r.serves(at), r.cfg.Storage != nil && (p.disk&dirty != 0 || !r.disk.complete):
		return false
	case !r.holds(ruleConfirmBeforeRelease), !u.call.numbered() && !r.holds(ruleReadsWait):
		return true
	}

	return r.confirmed(p, u.ver)
}

// settle sends the held replies of a local process that its mirror and standby have confirmed, and then starts its
// pending cutover or next turn.
func (r *Replica) settle(p *process, at Moment, out *Effects) {
	if p.mode != Local {
		return
	}

	r.release(p, at, out)

	if p.wantCutover {
		r.freeze(p, out)
	}

	r.start(p, at, out)
}

func (r *Replica) settleAll(at Moment, out *Effects) {
	for _, p := range r.sorted() {
		r.settle(p, at, out)
	}
}

// swapBack cuts a process over to the mirror, once the mirror has confirmed the process's current version.
func (r *Replica) swapBack(p *process, out *Effects) {
	if !p.wantCutover {
		out.add(Effect{Kind: EffectStill, Process: p.addr})
	}

	p.wantCutover = !r.confirmed(p, p.ver) && r.holds(ruleSwapConfirmed)
	if p.wantCutover {
		return
	}

	p.bytes = 0 // the pairing already sent the record, so this cutover counts no bytes
	r.send(frame.Frame{Kind: frame.KindSwapBack, Process: p.addr, Ver: p.ver, Idle: r.idleAtCutover(p)}, out)
	r.delegate(p, out)
}

// follows reports whether this node accepts mirror updates on the stream of session id. The source of a session
// with a bake already does, because the new owner may apply the commit, and send updates, before this node applies
// it.
func (r *Replica) follows(id segue.SessionID) bool {
	return (id == r.session.ID && ((r.session.Bake && r.role.source()) || r.role == Mirroring)) ||
		(id == r.view.MirrorSession && r.view.Mirror == r.cfg.Self)
}

// dismiss refers the callers of forwarded requests to the owner.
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

// unanswered makes the callers of a forwarded request retry. A write may already have run, so it gets "outcome
// unknown". A redirect would imply that it has not run, and a caller whose retry timed out would wrongly report
// that.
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
	case r.Unlogged():
		r.appliedAsStandby(at, out)
	case r.Owns() && r.behind:
		r.resumeBehind(at, out)
	case r.Owns(): // the owner died
		r.promote(at, out)
	case r.view.MirrorSession == r.session.ID:
		r.target.upToDate = true
		r.completeAsCopy()
	case r.view.Session.ID == r.session.ID: // the pairing is still open
		r.claim(out)
	case r.staysBehind():
		r.fallBehind(out)
	default:
		r.forget(out) // the log has removed this mirror, or aborted its pairing
	}
}

// updateFromOwner stores an update at the mirror, and then confirms it.
func (r *Replica) updateFromOwner(f *frame.Frame, out *Effects) {
	if !r.follows(f.Session) {
		return
	}

	p := r.find(f.Process)
	if p == nil { // the owner has just created the process
		p = &process{addr: f.Process, mode: Mirror}
		if r.role.source() {
			p.mode, p.active = Delegated, true
		}

		r.put(p)
	}

	if r.holds(ruleStoreBeforeConfirm) {
		r.store(p, f, out)
	}

	if p.replacedBy(f.Ver) && r.holds(ruleStoreBeforeConfirm) {
		r.reportUnstored(p, f, out)

		return
	}

	// If the copy is unusable, the missing confirmation makes the owner drop this mirror.
	if p.broken == "" && r.passive.forgot == (segue.Address{}) {
		r.acknowledge(frame.Frame{Kind: frame.KindConfirm, Shard: f.Shard, Session: f.Session, Process: f.Process, Ver: f.Ver}, out)
	}
}

// Bury removes the mirror's records of ended processes once their replies have expired, so
// that a new process with the same address starts at version 1. The host calls it after
// [Replica.Sweep]. A record stays while b has an unsynced write of its process, because a mirror that takes over without it
// loads the process from a shared store.
func (r *Replica) Bury(b *Barrier, out *Effects) {
	if r.role != Owner || !r.Mirrored() || r.mirror.lost || r.view.AssignedMirror == (view.Peer{}) {
		// Without an AssignedMirror, the mirror is temporary, as in a bake, and drops all its records when it
		// ends.
		return
	}

	unsynced := b.unsynced()

	for addr, p := range r.procs {
		if p.mode == Local && p.forgotten() && p.ver > 0 && r.confirmed(p, p.ver) && !unsynced[addr] {
			r.discard(p)
			r.send(frame.Frame{Kind: frame.KindDeath, Shard: r.cfg.Shard, Session: r.view.MirrorSession, Process: addr, Ver: p.ver}, out)
		}
	}
}

// buryForOwner forgets a process that has ended at its owner.
func (r *Replica) buryForOwner(f *frame.Frame, out *Effects) {
	p := r.find(f.Process)
	if p != nil && p.mode == Delegated && p.ver <= f.Ver { // the entry must stay until the local log has the commit
		p.ver = 0
	}

	if p == nil || p.mode != Mirror || p.ver > f.Ver {
		return
	}

	r.discard(p)
	out.add(Effect{Kind: EffectDrop, Process: p.addr})
	r.collect(r.put(&process{addr: p.addr, mode: Mirror, sent: p.sent})) // keep an entry while forwarded requests await answers
}

// store keeps the state after a turn that ran elsewhere, if it is newer than the local copy.
func (r *Replica) store(p *process, f *frame.Frame, out *Effects) {
	if f.Record.Bytes == nil || !p.replacedBy(f.Ver) {
		return
	}

	if f.Record.Base != 0 {
		r.merge(p, f, out)
	} else {
		switch {
		case p.stored == nil: // the state that was frozen here is now stale
			out.add(Effect{Kind: EffectDrop, Process: p.addr})
			p.stored = new(record.Sealed)
		case r.cfg.Free != nil && (p.stored.Patched || p.stored.Hash == segue.Digest{}):
			// Only the buffers of updates are recycled. A record from a cutover, which has a hash and is not
			// patched, may share its memory with the reply table.
			r.cfg.Free(p.stored.Bytes)
		}

		*p.stored = f.Record
		p.merged = false
		p.broken = ""

		if p.disk&remembers == 0 { // otherwise p stays passive until its reply table is fetched from the store
			p.disk &^= passive
		}

		r.refetch(p)
	}

	p.accepted = false

	existed := p.exists
	r.setExists(p, f.Exists)
	p.ver, p.lost = f.Ver, p.lost && !f.Exists
	r.position = r.position.Latest(f.Position)

	if p.mode == Delegated {
		r.changed(p)
	}

	if f.Record.Base == 0 && mayBringIDs(&f.Reply) {
		r.adoptSentIDs(p, &f.Record, f.At)
	}

	if f.Request.N != 0 {
		e := record.Entry{Client: f.Request.Client, N: f.Request.N, Ver: f.Ver, At: f.At, Reply: f.Reply}
		p.table.Put(e, r.cfg.Limits(p.addr.Kind))
	}

	r.persistFrame(p, f, existed)
}

// swapFromSource takes a process over that this node has as a mirror.
func (r *Replica) swapFromSource(f *frame.Frame, at Moment, out *Effects) {
	p := r.procs[f.Process]
	if p == nil || p.mode != Mirror || p.ver != f.Ver {
		// The source may only swap a version that this mirror has confirmed, so reject the process. The entry
		// queues any forwarded requests until the session is aborted.
		if p == nil {
			p = r.put(&process{addr: f.Process, mode: Mirror})
		}

		r.nack(p, fmt.Sprintf("the mirror has version %d in mode %s, not %d", p.ver, p.mode, f.Ver), out)

		return
	}

	if p.addr == r.passive.forgot {
		r.nack(p, "the mirror's stored copy of its request IDs is damaged", out)

		return
	}

	p.mode = Exec
	r.inherit(p)
	delete(r.target.roster, f.Process.String())

	switch {
	case r.needsCheck(p):
		r.fetch(p)

		return
	case p.disk&passive != 0:
	case p.stored == nil && !p.merged: // nothing has changed since it was frozen here
		out.add(Effect{Kind: EffectRestore, Process: p.addr, Idle: f.Idle})
	default:
		newest := p.newest()
		r.activateCopy(p, false, out)
		(*out)[len(*out)-1].Idle = f.Idle

		if newest.Patched { // the owner will compare hashes, and has hashed only the patch that it sent
			p.flip = newest.Hash
		}

		return
	}

	r.activated(p, out)
	r.start(p, at, out)
}

// pairing reports whether this node is the owner in a pairing that has begun.
func (r *Replica) pairing() bool {
	return r.session.Pair && r.role.source() && r.role != Opening
}

// pairedMirror reports whether this node is the mirror, or about to be, by a pairing.
func (r *Replica) pairedMirror() bool {
	return r.role == Mirroring && r.session.Pair
}

// diverted reports whether the session no longer matches the shard's assignment. A pairing also gives way if the
// shard is due to move.
func (r *Replica) diverted() bool {
	v := &r.view
	if r.session.Pair {
		return v.AssignedMirror != r.session.To || (v.Assigned != (view.Peer{}) && !v.Held)
	}

	// A swap that makes this node the mirror is finished even if the assignment has changed, because an abort
	// would leave the shard without a mirror.
	return v.Assigned != r.session.To && (!r.session.Bake || !r.Mirrored())
}

// pair resumes a process whose record was sent to the target of a pairing.
func (r *Replica) pair(p *process, at Moment, out *Effects) {
	p.paired, p.active = true, false
	r.source.local--
	r.source.pending++
	r.emptied(out)
	r.start(p, at, out)
}

// paired ends a pairing whose commit has made its target the mirror.
func (r *Replica) paired(out *Effects) {
	unreachable := r.source.learner.lost || !r.linked
	r.mirror.synced = r.source.learner.synced

	r.become(Owner)
	out.add(Effect{Kind: EffectEnded, Session: r.session.ID, Detail: OutcomeCommitted})

	for _, p := range r.procs {
		p.paired, p.active = false, false
	}

	if unreachable {
		r.loseMirror("the stream to the mirror was lost", out)
	}
}
