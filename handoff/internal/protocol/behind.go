package protocol

import (
	"github.com/segue-cluster/segue/internal/shard/coverage"
	"github.com/segue-cluster/segue/internal/shard/view"
)

// A mirror that the log has removed is behind: it keeps its copy, in role Mirroring, until the shard has another mirror. The owner's
// copy is newer, but it is the only other one. See docs/internals/mirrors.md.

// KeepBehind makes a new replica keep its copy when it ceases to be the mirror.
func (r *Replica) KeepBehind() { r.keepsBehind = true }

// IsBehind reports whether a replica keeps the copy of an ended mirror.
func (r *Replica) IsBehind() bool { return r.behind }

// StandingBehind describes that copy.
func (r *Replica) StandingBehind() coverage.Standing {
	return coverage.Standing{Position: r.position, Doubtful: true, Lacking: true, Behind: true, Processes: uint64(r.Count())}
}

// ShedBehind drops a copy that is behind, unless its owner has lost its lease. The node calls it when it needs the room.
func (r *Replica) ShedBehind(out *Effects) {
	if r.behind && !r.view.OwnerFenced && !r.view.OwnerSuspended {
		r.before = precedent{lost: r.view.Lost, index: r.currentAt(), unaccepted: r.view.Unaccepted}
		r.forget(out)
	}
}

// staysBehind reports whether a replica that the log does not list as the mirror keeps its copy. A shared store has a better one.
// If the owner serves on after a loss, the copy is judged like any other, and retained if it may have the lost state.
func (r *Replica) staysBehind() bool {
	v := &r.view

	return r.keepsBehind && (r.behind || r.before.mirror == r.cfg.Self) && r.target.upToDate && !r.shared() && !r.compared.differs &&
		v.Redundant && v.MirrorSession == 0 && (v.OwnerFenced || !r.evidence().Successor.Lossy)
}

func (r *Replica) fallBehind(out *Effects) {
	if !r.behind {
		r.behind = true
		r.linked, r.silent = false, true
		r.stopLateForwarding(out)
	}

	r.target.lossRecorded = r.target.lossRecorded || (r.view.OwnerFenced && r.view.Lossy)
}

// resumeBehind makes a replica that is behind the owner. Its copy serves only with a loss record. Without one the leader knows
// that the shard is empty, and the copy would bring ended processes back.
func (r *Replica) resumeBehind(at Moment, out *Effects) {
	if !r.target.lossRecorded && !r.view.Lossy {
		r.forget(out)
		r.admitSuccessor(&view.View{}, at, out)

		return
	}

	r.promote(at, out)
}
