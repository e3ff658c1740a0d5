package protocol

import "github.com/segue-cluster/segue/internal/view"

// A pairing is a session that gives a shard a mirror: its source stays the owner. It
// sends every process once and goes on with it. From then on the target stores
// what the process does, before anybody hears of it, so that it can go on with
// what it has if the owner dies, as in any session. When it has every process, one
// entry of the log makes it the mirror. See docs/internals/mirrors.md.

// pairing reports whether this node is the owner in a pairing that has begun.
func (r *Replica) pairing() bool {
	return r.session.Pair && r.role.source() && r.role != Opening
}

// follower reports whether this node is the mirror, or about to be, by a pairing.
func (r *Replica) follower() bool {
	return r.role == Mirroring && r.session.Pair
}

// diverted reports whether the session leads to where the shard, or its mirror,
// should not be any more. A pairing gives way to a move.
func (r *Replica) diverted() bool {
	v := &r.view
	if r.session.Pair {
		return v.AssignedMirror != r.session.To || v.Assigned != (view.Peer{}) && !v.Held
	}

	// An Abort would end the mirror, so an exchange of roles with it runs to its end.
	return v.Assigned != r.session.To && (!r.session.Bake || !r.mirrored())
}

// pair goes on with a process whose record is on the stream.
func (r *Replica) pair(p *process, at Moment, out *Effects) {
	if !r.unlogged() {
		p.confirmed = 0
	}

	p.paired, p.active = true, false
	r.local--
	r.inactive++
	r.emptied(out)
	r.start(p, at, out)

	if !r.holds(ruleAllActive) {
		r.propose(out)
	}
}

// stored notes that the target of a pairing has a process.
func (r *Replica) stored(p *process, out *Effects) {
	if p.paired && !p.active {
		p.active = true
		r.inactive--
		r.propose(out)
	}
}

// paired ends a pairing: the own log says that the target is the mirror.
func (r *Replica) paired(out *Effects) {
	astray := r.mirrorLost || !r.linked

	r.become(Owner)
	out.add(Effect{Kind: EffectEnded, Session: r.session.ID, Detail: OutcomeCommitted})

	for _, p := range r.procs {
		p.paired, p.active = false, false
	}

	if r.mirrorLost = false; astray {
		r.unsync("the stream to the mirror was lost", out)
	}
}

// takeOver makes this node, the mirror, go on with a process.
func (r *Replica) takeOver(p *process, out *Effects) {
	if p.merged {
		p.broken = "" // the host decides again, and parks the process
	}

	if p.stored == nil && p.disk&passive == 0 { // nothing has changed since it was frozen here
		r.takeBack(p, !r.silent, out)

		return
	}

	p.queue = append(p.sent, p.queue...)
	p.sent = nil

	for _, c := range p.queue {
		c.number = 0
	}

	if p.disk&passive == 0 {
		r.activateCopy(p, !r.silent, out)
	}
}
