package protocol

import (
	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff/internal/frame"
	"github.com/segue-cluster/segue/internal/shard/coverage"
)

// A replica counts its processes twice: by holding them, and in a census that changes only when a process is born,
// ends, arrives or is deliberately removed. A process that vanishes in any other way leaves the two different.

// setExists sets p.exists and updates the census. No other code may change that field while p is in r.procs.
func (r *Replica) setExists(p *process, exists bool) {
	changed := p.exists != exists
	p.exists = exists

	if !changed || r.procs[p.addr] != p {
		return
	}

	r.index.classify(p)

	if exists {
		r.census.Add(p.addr)
	} else {
		r.census.Remove(p.addr)
	}
}

// enlist makes p the entry of a process that has arrived, in place of any former copy.
func (r *Replica) enlist(p *process) *process {
	r.delist(p.addr)

	if p.exists {
		r.census.Add(p.addr)
	}

	return r.put(p)
}

// delist removes a process, in whatever form it has, from the replica and from its census.
func (r *Replica) delist(addr segue.Address) {
	if p := r.procs[addr]; p != nil {
		r.remove(addr)

		if p.exists {
			r.census.Remove(addr)
		}
	} else if _, inactive := r.dir.Take(addr); inactive {
		r.census.Remove(addr)
	}
}

// recount returns the census of the processes that the replica holds.
func (r *Replica) recount() (found coverage.Census) {
	r.Each(func(addr segue.Address, _ Mode, _ uint64) { found.Add(addr) })

	return found
}

// accounted reports, normally in constant time, whether the replica holds as many processes as its census counts. If not,
// a target or mirror acknowledges nothing, so that its session or mirroring ends and the owner keeps its copy.
func (r *Replica) accounted() bool {
	return r.census.Count <= r.Entries()-len(r.index.vacant) || r.census.Count <= r.Count()
}

// acknowledge sends a frame by which a target or mirror confirms its copy, unless that copy lacks a process.
func (r *Replica) acknowledge(f frame.Frame, out *Effects) {
	if !r.declines(out) {
		r.send(f, out)
	}
}

// declines reports whether the copy of a target or mirror lacks a process. If so, it requests the abort of any open session.
func (r *Replica) declines(out *Effects) bool {
	if r.accounted() {
		return false
	}

	if s := r.view.Session; s.To == r.cfg.Self && !r.target.claimed {
		r.target.claimed = true
		out.add(Effect{Kind: EffectAbort, Session: s.ID, Detail: "its copy lacks a process that it had received"})
	}

	return true
}

// audit repeats the admission of an owner's shard if a process has vanished from it. Call it before concluding from a
// missing entry that a process does not exist.
func (r *Replica) audit(out *Effects) {
	if !r.Owns() || r.admission.shut || r.accounted() {
		return
	}

	v := r.judge(new(r.stated()), coverage.Found{Keys: r.recount()})
	r.admit(&v, r.cfg.Self, out)

	if r.role.source() {
		r.Retreat(r.session.ID, "a process is missing from the shard", false, out)
	}
}
