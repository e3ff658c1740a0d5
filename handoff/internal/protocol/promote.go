package protocol

import (
	"slices"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff/internal/frame"
)

// promote makes this node the owner: as a target whose session has committed, or as a target or mirror that takes
// over from a dead owner.
func (r *Replica) promote(at Moment, out *Effects) {
	takeover := r.role == Mirroring || r.view.Recovered
	reloads := takeover && r.shared() && r.disk.peerStores // the shared store has the processes that did not arrive

	if r.role.target() {
		r.send(frame.Frame{Kind: frame.KindClose}, out)
	}

	r.target.dropAllChunks(out)

	if reloads {
		r.dropPassive(out)
	}

	received, lost := r.target, []string{} // nil would report every process as lost
	r.become(Owner)
	r.forwarded = 0

	switch {
	case received.upToDate, reloads: // nothing that was acknowledged is missing
	case r.view.Recovered && !received.rostered:
		r.reportAllLost(out)
	default:
		lost = append(lost, r.dropMissing(received.roster)...)
	}

	if !received.upToDate {
		lost = append(lost, r.dropRejected(reloads, out)...)
	}

	r.assume(takeover, received.upToDate, out)

	for _, p := range r.sorted() {
		r.promoteProcess(p, at, out)
	}

	r.completeAsOwner(at, out)

	if r.mirrored() && !r.linked {
		r.loseMirror("the stream to the mirror was lost", out)
	}

	// A quarantined process that was taken over from a dead owner cannot rejoin its home shard until its losses
	// are reported, so an empty report is sent too.
	if len(lost) > 0 || (r.view.Recovered && r.view.Process != (segue.Address{}) && !r.rosterUnknown) {
		slices.Sort(lost)
		out.add(Effect{Kind: EffectLost, Session: r.session.ID, Names: lost})
	}
}

// promoteProcess makes a process of a target or a mirror local.
func (r *Replica) promoteProcess(p *process, at Moment, out *Effects) {
	if p.mode == Mirror { // the owner died before it cut the process over
		r.takeOver(p, out)
	}

	if !p.nacked || p.unchanged {
		// The source, which may now be the mirror, gets every result ahead of the CLOSE frame that promote sent.
		// It lacks only the last write of a process that this node rejected.
		p.confirmed = p.ver
	} else if r.mirrored() {
		r.loseMirror("a process could not be returned to the source", out)
	}

	p.mode = Local
	p.nacked, p.unchanged = false, false
	p.damage = min(p.damage, rollbackDue)
	r.start(p, at, out)
}

// dropRejected drops the processes that this target gave back to a source that has since died. The source may have
// run further turns on them, so the copies here may be stale. Unless the store is about to be read, they are lost.
func (r *Replica) dropRejected(reloads bool, out *Effects) (names []string) {
	for _, p := range r.sorted() {
		if !p.nacked || !r.view.Recovered || !r.view.Divisible || !r.holds(ruleGivenBack) {
			continue
		}

		out.add(Effect{Kind: EffectDrop, Process: p.addr})

		if reloads {
			r.remove(p.addr)
			delete(r.disk.saving, p.addr)
		} else {
			names = append(names, p.addr.String())
			r.markLost(p.addr)
		}
	}

	return names
}

// dropMissing marks the processes of a roster that did not arrive as lost, and returns their names.
func (r *Replica) dropMissing(roster map[string]bool) (lost []string) {
	for name := range roster {
		addr, err := segue.ParseAddress(name)
		if p := r.procs[addr]; err == nil && !r.quarantined[addr] && (p == nil || p.work != workActivate) {
			lost = append(lost, name)
			r.markLost(addr)
		}
	}

	return lost
}

func (r *Replica) markLost(addr segue.Address) {
	p := r.put(&process{addr: addr, lost: true})
	r.markDirty(p)

	if r.persists() && !r.shared() { // store the loss now, before promote marks the stored shard as complete
		r.persistExistence(p)
	}
}

// reportAllLost reports that the former owner died before it sent its roster.
func (r *Replica) reportAllLost(out *Effects) {
	if r.view.Known == 0 {
		return // the former owner had no processes in the shard
	}

	r.rosterUnknown = true
	out.add(Effect{Kind: EffectLost, Session: r.session.ID})
}

// takeOver continues a process from the mirror's copy.
func (r *Replica) takeOver(p *process, out *Effects) {
	if p.merged {
		p.broken = "" // the host checks the merged copy again, and parks the process if it is unreadable
	}

	switch {
	case p.disk&passive != 0:
		p.requeueSent()
	case p.stored == nil: // no record is pending, so the host's copy is current
		p.takeBack(!r.silent, out)
	default:
		p.requeueSent()
		r.activateCopy(p, !r.silent, out)
	}
}
