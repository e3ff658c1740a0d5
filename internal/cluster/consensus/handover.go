package consensus

import (
	"time"

	"github.com/hashicorp/raft"

	"github.com/segue-cluster/segue"
)

// maxHandover is how long the election of a leadership transfer may take before it counts as a lost leader.
const maxHandover = time.Second

// A handover is a leadership transfer that this node takes part in.
type handover struct {
	term     uint64 // the term that the new leader will have
	deadline time.Time
}

func (r *Raft) beginHandover(term uint64) {
	r.handover.Store(&handover{term: term, deadline: time.Now().Add(maxHandover)})
}

// noticeHandover records a request that belongs to a leadership transfer, before it makes Raft forget the leader.
func (r *Raft) noticeHandover(rpc raft.RPC) {
	switch req := rpc.Command.(type) {
	case *raft.TimeoutNowRequest:
		r.beginHandover(r.Term() + 1)
	case *raft.RequestVoteRequest:
		if req.LeadershipTransfer {
			r.beginHandover(req.Term)
		}
	}
}

// SettledLeader is [Raft.Leader] for reports. During a leadership transfer, the voters know no leader for a few
// round trips. That is no outage, so SettledLeader waits for the result, for at most a second.
func (r *Raft) SettledLeader() (segue.NodeID, bool) {
	for {
		changed := r.LeaderChanged()
		id, ok := r.Leader()

		h := r.handover.Load()
		if ok || h == nil || r.Term() > h.term || !time.Now().Before(h.deadline) {
			return id, ok
		}

		select {
		case <-changed:
		case <-time.After(time.Until(h.deadline)):
		}
	}
}
