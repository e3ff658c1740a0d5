package consensus

import (
	"context"
	"math/rand/v2"
	"time"

	"github.com/hashicorp/raft"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/base/clock"
)

const (
	yieldAfter = time.Second // how long a leader waits for its disk before it looks for a successor
	yieldRatio = 4           // how many times faster the disks of the other voters must be
)

// yieldWhenSlow makes another voter start an election if this leader waits for its disk while a quorum of others has
// much faster ones, until ctx is done. Without such a quorum, commits would be as slow under any leader, and the election
// would interrupt the leases. A regular transfer is impossible, because Raft's main loop is blocked.
func (r *Raft) yieldWhenSlow(ctx context.Context, trans *raft.NetworkTransport) {
	for d := r.cfg.Store.disk; d != nil; {
		select {
		case <-d.delayed.next():
		case <-ctx.Done():
			return
		}

		waited := d.waits()
		if waited < yieldAfter || !r.IsLeader() {
			continue
		}

		faster := r.quorumWithin(ctx, waited/yieldRatio)
		if len(faster) == 0 || !r.IsLeader() {
			continue
		}

		to := faster[rand.N(len(faster))]
		if r.superseded(trans, to) {
			clock.Pause(ctx, r.cfg.Timing.Election)

			continue
		}

		request := &raft.TimeoutNowRequest{ProtocolVersion: protocolVersion}
		err := trans.TimeoutNow(serverID(to), address(to), request, &raft.TimeoutNowResponse{})

		r.cfg.Logger.WarnContext(ctx, "data directory's disk is slower than those of the other voters; transferring leadership",
			"to", to, "waited", waited, "error", err)
		clock.Pause(ctx, r.cfg.Timing.Election+waited/yieldRatio)
	}
}

// superseded reports whether a voter is in a later term. A leader with slow links may not hear of its successor, and would depose one
// after another. The request for a pre-vote in term 0 has no effect.
func (r *Raft) superseded(trans *raft.NetworkTransport, voter segue.NodeID) bool {
	var answer raft.RequestPreVoteResponse

	header := raft.RPCHeader{ProtocolVersion: protocolVersion, ID: []byte(serverID(r.self)), Addr: []byte(address(r.self))}
	err := trans.RequestPreVote(serverID(voter), address(voter), &raft.RequestPreVoteRequest{RPCHeader: header}, &answer)

	return err == nil && answer.Term > r.Term()
}

// quorumWithin returns a quorum of other voters whose disks take at most limit for a write, or nil.
func (r *Raft) quorumWithin(ctx context.Context, limit time.Duration) []segue.NodeID {
	voters := r.voters()
	if len(voters) <= 2 { // the others are no quorum
		return nil
	}

	return quorumWhere(ctx, voters, func(ctx context.Context, id segue.NodeID) bool {
		if id == r.self {
			return false
		}

		took, err := r.cfg.ProbeDisk(ctx, id)

		return err == nil && took <= limit
	})
}

// voters returns the voters in the latest configuration, or none if they cannot be read.
func (r *Raft) voters() []Server {
	node := r.current()
	if node == nil {
		return nil
	}

	voters, _ := parse(votersOf(node))

	return voters
}

// quorumWhere tests all voters at once, for at most [ioTimeout], and returns the first quorum that qualifies, or nil.
func quorumWhere(ctx context.Context, voters []Server, qualifies func(context.Context, segue.NodeID) bool) (quorum []segue.NodeID) {
	ctx, cancel := context.WithTimeout(ctx, ioTimeout)
	defer cancel()

	answers := make(chan segue.NodeID, len(voters)) // zero for a voter that does not qualify

	for _, v := range voters {
		go func() {
			var id segue.NodeID

			if qualifies(ctx, v.ID) {
				id = v.ID
			}

			answers <- id
		}()
	}

	for range voters {
		if id := <-answers; !id.IsZero() {
			quorum = append(quorum, id)
		}

		if len(quorum) > len(voters)/2 {
			return quorum
		}
	}

	return nil
}
