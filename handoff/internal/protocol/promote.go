package protocol

import (
	"slices"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff/internal/frame"
)

// promote makes the target the owner, by Commit or by Recover, or the mirror.
func (r *Replica) promote(at Moment, out *Effects) {
	takeover := r.role == Mirroring || r.view.Recovered
	reloads := takeover && r.shared() && r.disk.peerStores // what did not arrive is in the store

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

	// A recovered quarantined process gets a report even without a loss, so that it can rejoin its shard.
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

	if !p.nacked || p.unchanged { // the source has what was sent before CLOSE
		p.confirmed = p.ver
	} else if r.mirrored() {
		r.loseMirror("a process could not be returned to the source", out)
	}

	p.mode = Local
	p.nacked, p.unchanged = false, false
	p.damage = min(p.damage, rollbackDue)
	r.start(p, at, out)
}

// dropRejected drops the processes with which the source may have gone on before it died. Unless the store is
// about to be read, they are lost.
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

	if r.persists() && !r.shared() { // before the copy is marked as complete
		r.persistExistence(p)
	}
}

// reportAllLost reports that the former owner died before it sent its roster.
func (r *Replica) reportAllLost(out *Effects) {
	if r.view.Known == 0 {
		return // it had none
	}

	r.rosterUnknown = true
	out.add(Effect{Kind: EffectLost, Session: r.session.ID})
}

// takeOver continues a process from the mirror's copy.
func (r *Replica) takeOver(p *process, out *Effects) {
	if p.merged {
		p.broken = "" // the host decides again, and parks the process
	}

	switch {
	case p.disk&passive != 0:
		p.requeueSent()
	case p.stored == nil: // nothing has changed since it was frozen here
		p.takeBack(!r.silent, out)
	default:
		p.requeueSent()
		r.activateCopy(p, !r.silent, out)
	}
}
