package protocol

import (
	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff/internal/frame"
	"github.com/segue-cluster/segue/internal/shard/coverage"
)

// A process that cannot move is quarantined: it is treated as a shard of its own, with a separate replica. See
// docs/internals/handoff.md.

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

// nackFromTarget takes back a process that the target has rejected with a NACK frame. No acknowledged write is
// lost, because the results of those turns preceded the NACK on the same stream.
func (r *Replica) nackFromTarget(f *frame.Frame, at Moment, out *Effects) {
	p := r.procs[f.Process]
	if p != nil && p.mode == Local && !r.fits(p) {
		return // a second NACK: the target rejected a chunk, and then the record
	}

	if p != nil && p.disk&passive != 0 {
		// The target could not read p from the shared store. After the abort this node reads p itself, so the next
		// session finds it either in memory or lost.
		r.Abort(f.Session, f.Process.String()+": "+f.Detail, false, f.Process, out)

		return
	}

	if !r.unfit(f.Process, f.Detail) {
		r.Abort(f.Session, f.Detail, true, f.Process, out)

		return
	}

	switch {
	case r.role != Flipping, r.Mirrored(), p != nil && p.paired:
		// A quarantine is not safe now: the session may already be committed, or a mirror would keep an unusable
		// copy. Abort instead. The next session quarantines the process, since unfit has noted it.
		r.Abort(f.Session, f.Process.String()+": "+f.Detail, false, f.Process, out)
	case p != nil && p.mode == Local: // the target rejected one of its chunks, before the cutover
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

// isolate proposes the quarantine of a process. Until the Raft log has that entry, the process counts as not yet
// sent, which delays the commit.
func (r *Replica) isolate(addr segue.Address, out *Effects) {
	out.add(Effect{Kind: EffectQuarantine, Session: r.session.ID, Process: addr, Detail: r.unmovable[addr]})
}

// Isolate moves a quarantined process from r to its own replica, other. Call it before [Replica.Applied] on other.
func (r *Replica) Isolate(addr segue.Address, other *Replica, out *Effects) {
	insert(&r.quarantined, addr, true)
	delete(r.unmovable, addr)

	r.target.dropChunks(addr, out)

	r.disk.covered = summary{}
	r.audit(out)

	p := r.find(addr)
	if p == nil && r.Owns() && r.role.source() { // a session keeps the entry even of an ended process
		p = r.markLost(addr)
		r.Lose(addr, out)
	}

	if p == nil {
		return
	}

	r.delist(addr)
	delete(r.disk.unstored, addr)
	delete(r.disk.saving, addr)
	delete(r.disk.withheld, addr)

	if !r.Owns() { // this node is the target that rejected the process
		r.discard(p)

		for _, c := range p.queue {
			r.redirect(c, out)
		}

		out.add(Effect{Kind: EffectDrop, Process: addr})
		r.claim(out) // without the rejected process, this target may be able to commit for a failed source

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

// Dissolve ends the replica of a quarantined process that returns to its home shard on this node. Call it after
// [Replica.Applied], and pass its result to [Rejoin].
func (r *Replica) Dissolve(addr segue.Address, out *Effects) *Detached {
	if !r.Owns() || (r.role != Owner && r.role != Opening) {
		return nil // a former owner keeps the replica, to forward late requests
	}

	if r.role == Opening { // Raft will refuse to open the proposed session, since the quarantine has ended
		out.add(Effect{Kind: EffectEnded, Session: r.session.ID, Detail: outcomeRefused})
		r.become(Owner)
	}

	r.audit(out)

	p := r.find(addr)
	if p == nil { // it has ended
		p = &process{addr: addr, mode: Local}
	}

	r.delist(addr)
	r.become(Idle)

	return p
}

// Rejoin takes a quarantined process back into its home shard. The argument p is nil if this node does not have
// the process, which is a loss if it owns the shard.
func (r *Replica) Rejoin(addr segue.Address, p *Detached, at Moment, out *Effects) {
	delete(r.quarantined, addr)
	r.probeRejoin()

	if r.Unlogged() { // the standby's copy is no longer complete
		r.StandDown(out)
		r.Retreat(r.session.ID, "a quarantined process rejoined the shard", false, out)
	}

	r.disk.covered = summary{}

	switch {
	case p != nil && p.forgotten() && p.disk == 0: // it has ended, and left nothing behind
	case p != nil:
		r.adopt(p)
		r.start(p, at, out)
	case !r.Owns() || r.Knows(addr):
	case r.cfg.Storage != nil:
		r.loadProcess(addr).lost = true // the load clears this flag if the store has the process
	case !r.view.Lossy:
		v := r.judge(&coverage.Coverage{Lacks: []string{addr.String()}}, coverage.Found{})
		r.enforce(&v, r.FormerOwner(), out)
	}
}

// adopt takes a process from another replica. This replica cannot tell whether the other's writes of p are synced,
// so it stores p again before it sends p's replies.
func (r *Replica) adopt(p *process) {
	r.enlist(p)

	if p.work != workLoad {
		r.markDirty(p)
	}
}

// Detached is a process between [Replica.Dissolve] and [Rejoin].
type Detached = process
