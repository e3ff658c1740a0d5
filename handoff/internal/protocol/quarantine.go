package protocol

import (
	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff/internal/frame"
)

// A process that cannot move becomes a shard with its own replicas. See docs/internals/handoff.md.

// unfit notes that a process cannot go to the target, and reports whether it may be quarantined.
func (r *Replica) unfit(addr segue.Address, why string) bool {
	if !r.view.Divisible {
		return false
	}

	insert(&r.unmovable, addr, why)

	return true
}

// fits reports whether a process may be cut over.
func (r *Replica) fits(p *process) bool {
	_, misfit := r.unmovable[p.addr]

	return !misfit
}

// nackFromTarget takes back a process that cannot run on the target. The result of every acknowledged turn
// preceded the NACK on the same stream.
func (r *Replica) nackFromTarget(f *frame.Frame, at Moment, out *Effects) {
	p := r.procs[f.Process]
	if p != nil && p.mode == Local && !r.fits(p) {
		return // a second NACK: the target rejected a chunk, and then the record
	}

	if p != nil && p.disk&passive != 0 { // this node reads it, and the next session knows more
		Abort(r, f.Session, f.Process.String()+": "+f.Detail, false, f.Process, out)

		return
	}

	if !r.unfit(f.Process, f.Detail) {
		Abort(r, f.Session, f.Detail, true, f.Process, out)

		return
	}

	switch {
	case r.role != Flipping, r.mirrored(), p != nil && p.paired:
		// The Commit may be decided, or a follower's copy is unusable. The next session leaves it here.
		Abort(r, f.Session, f.Process.String()+": "+f.Detail, false, f.Process, out)
	case p != nil && p.mode == Local: // one of its chunks did not fit
		r.isolate(f.Process, out)
	case p != nil && p.mode == Delegated:
		if !p.active {
			r.source.pending--
		}

		for _, c := range p.sent {
			r.forwarded -= c.size()
		}

		r.source.local++
		p.takeBack(false, out)
		r.isolate(f.Process, out)
		r.start(p, at, out)
	}
}

// isolate proposes the quarantine of a process. It counts as local until the log has that entry.
func (r *Replica) isolate(addr segue.Address, out *Effects) {
	out.add(Effect{Kind: EffectQuarantine, Session: r.session.ID, Process: addr, Detail: r.unmovable[addr]})
}

// Isolate moves a quarantined process to its own replica. It precedes [Replica.Applied] of other.
func Isolate(r *Replica, addr segue.Address, other *Replica, out *Effects) {
	insert(&r.quarantined, addr, true)
	delete(r.unmovable, addr)

	r.target.dropChunks(addr, out)

	p := r.find(addr)
	if p == nil {
		return
	}

	r.remove(addr)
	delete(r.disk.saving, addr)
	delete(r.disk.withheld, addr)

	if !r.owner() { // the target gave it back
		r.discard(p)

		for _, c := range p.queue {
			r.redirect(c, out)
		}

		out.add(Effect{Kind: EffectDrop, Process: addr})
		r.claim(out) // this process may have blocked the Commit

		return
	}

	p.listed, p.wantCutover = false, false
	other.adopt(p)
	other.outage = r.outage

	if r.role == Flipping {
		r.source.local--
		r.emptied(out)
		r.propose(out)
	}
}

// Dissolve ends the replica of a process that returns to its shard on this node. It follows
// [Replica.Applied], and its result is for [Rejoin].
func Dissolve(r *Replica, addr segue.Address, out *Effects) *Detached {
	if !r.owner() || (r.role != Owner && r.role != Opening) {
		return nil // a former owner forwards late requests
	}

	if r.role == Opening { // Raft refuses it
		out.add(Effect{Kind: EffectEnded, Session: r.session.ID, Detail: outcomeRefused})
	}

	r.become(Idle)

	p := r.procs[addr]
	r.remove(addr)

	return p
}

// Rejoin takes a process back into the shard. It is nil if this node does not have it.
func Rejoin(r *Replica, addr segue.Address, p *Detached, at Moment, out *Effects) {
	delete(r.quarantined, addr)

	if r.unlogged() { // the standby's copy is no longer complete
		StandDown(r, out)
		r.Retreat(r.session.ID, "a quarantined process rejoined the shard", false, out)
	}

	if p != nil {
		r.adopt(p)
		r.start(p, at, out)
	}
}

// adopt takes a process from another replica, whose barrier alone knows its pending writes.
func (r *Replica) adopt(p *process) {
	r.put(p)

	if p.work != workLoad {
		r.markDirty(p)
	}
}

// Detached is a process between [Dissolve] and [Rejoin].
type Detached = process
