package protocol

import (
	"github.com/segue-cluster/segue/handoff/internal/frame"
	"github.com/segue-cluster/segue/internal/shard/coverage"
)

// promote makes this node the owner: as a target whose session has committed, or as a target or mirror that takes
// over from a dead owner.
func (r *Replica) promote(at Moment, out *Effects) {
	takeover := r.role == Mirroring || r.view.Recovered
	reloads := takeover && r.shared() && r.disk.peerStores // the shared store has the processes that did not arrive

	verdict := r.judge(new(r.stated()), coverage.Found{Keys: r.recount()})
	current := r.target.upToDate && verdict.Outcome == coverage.Serve

	if r.role.target() {
		r.send(frame.Frame{Kind: frame.KindClose}, out)
	}

	r.target.dropAllChunks(out)

	if reloads {
		r.dropPassive(out)
	}

	r.become(Owner)
	r.forwarded = 0
	r.assume(takeover, current, out)
	r.admit(&verdict, r.FormerOwner(), out)

	for _, p := range r.sorted() {
		r.promoteProcess(p, at, out)
	}

	r.completeAsOwner(at, out)

	if r.Mirrored() && !r.linked {
		r.loseMirror("the stream to the mirror was lost", out)
	}
}

// promoteProcess makes a process of a target or a mirror local.
func (r *Replica) promoteProcess(p *process, at Moment, out *Effects) {
	if p.mode == Mirror { // the owner died before it cut the process over
		r.takeOver(p, out)
	}

	if !p.nacked {
		// The source, which may now be the mirror, gets every result ahead of the CLOSE frame that promote sent.
		// It lacks only the last write of a process that this node rejected.
		p.confirmed = p.ver
	} else if r.Mirrored() {
		r.loseMirror("a process could not be returned to the source", out)
	}

	p.mode = Local
	p.nacked = false
	r.start(p, at, out)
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
