package protocol

import (
	"github.com/segue-cluster/segue/internal/shard/disposal"
	"github.com/segue-cluster/segue/internal/shard/view"
)

// precedent is what a replica remembers of the view before the present one, to judge a change of owner.
type precedent struct {
	mirror      view.Peer
	lost, index uint64
	unaccepted  bool
}

// currentAt returns a Raft index such that the copy lacks whatever was recorded as lost by then. A mirror or target may
// have what its owner has lost since the copy began, and one that differs may have what any unaccepted loss stands for.
func (r *Replica) currentAt() uint64 {
	switch {
	case r.compared.differs:
		return max(r.view.Accepted, 1) // 0 would state nothing
	case r.role == Mirroring, r.role.target():
		return max(r.view.Accepted, r.copiedAt)
	}

	return r.view.Index
}

// evidence describes the replica's copy, and what the log shows of the one that takes its place.
func (r *Replica) evidence() disposal.Evidence {
	v := &r.view
	newLoss := v.Lost > r.before.lost || (v.Unaccepted && !r.before.unaccepted)
	newLoss = newLoss || (v.Unaccepted && r.compared.differs) // this mirror may have what its owner has lost

	// The owner has whatever its mirror or target has. Without a commit, only its mirror has all that the owner had.
	whole := !v.OwnerFenced
	if r.role == Owner || r.role.source() {
		whole = whole && v.Owner == r.before.mirror
	}

	return disposal.Evidence{
		Copy:      disposal.Copy{Empty: r.Count() == 0 && r.disk.loading == 0, Since: r.before.index},
		Successor: disposal.Successor{Admitted: whole, Lossy: newLoss, Accepted: v.Accepted},
	}
}

// surrender precedes the drop of a shard that was not handed off. Without proof, the node saves its processes.
func (r *Replica) surrender() disposal.Proof {
	if r.cfg.Surrender == nil {
		return disposal.Judge(r.evidence())
	}

	return r.cfg.Surrender(r, r.evidence())
}

// handedOff returns the proof that the session's target has received every process.
func (r *Replica) handedOff() disposal.Proof {
	return disposal.Judge(disposal.Evidence{Successor: disposal.Successor{Admitted: r.view.Owner == r.session.To && !r.view.Recovered}})
}
