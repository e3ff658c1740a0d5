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

// pairedMirror reports whether this node is the mirror, or about to be, by a pairing.
func (r *Replica) pairedMirror() bool {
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
	p.paired, p.active = true, false
	r.source.local--
	r.source.pending++
	r.emptied(out)
	r.start(p, at, out)
}

// paired ends a pairing: the own log says that the target is the mirror.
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
