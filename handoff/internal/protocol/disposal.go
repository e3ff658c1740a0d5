package protocol

import (
	"github.com/segue-cluster/segue/internal/shard/disposal"
	"github.com/segue-cluster/segue/internal/shard/view"
)

// A precedent holds the parts of a replica's previous view that are needed to judge a change of owner.
type precedent struct {
	mirror      view.Peer
	lost, index uint64
	unaccepted  bool
}

// currentAt returns a Raft index at which the copy was current: the copy has none of the state that was recorded as lost
// by then. A mirror or target may still have state that its owner has lost since the copy began. A mirror that differs
// from its owner may have the state of any unaccepted loss.
func (r *Replica) currentAt() uint64 {
	switch {
	case r.compared.differs:
		return max(r.view.Accepted, 1) // an index of 0 would mean unknown
	case r.role == Mirroring, r.role.target():
		return max(r.view.Accepted, r.copiedAt)
	}

	return r.view.Index
}

// evidence describes the replica's copy and, as far as the Raft log shows it, the copy that replaces it.
func (r *Replica) evidence() disposal.Evidence {
	v := &r.view
	newLoss := v.Lost > r.before.lost || (v.Unaccepted && !r.before.unaccepted)
	newLoss = newLoss || (v.Unaccepted && r.compared.differs) // this mirror may have what its owner has lost

	// A live owner has all the state of its mirror or target. If this replica was the owner and is replaced without a
	// commit, only its mirror has all of its state.
	whole := !v.OwnerFenced
	if r.role == Owner || r.role.source() {
		whole = whole && v.Owner == r.before.mirror
	}

	return disposal.Evidence{
		Copy:      disposal.Copy{Empty: r.Count() == 0 && r.disk.loading == 0, Since: r.before.index},
		Successor: disposal.Successor{Admitted: whole, Lossy: newLoss, Accepted: v.Accepted},
	}
}

// surrender is called before the replica drops a shard that was not handed off, and returns the proof that the copy may
// be deleted. Without a valid proof, the node saves the processes.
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
