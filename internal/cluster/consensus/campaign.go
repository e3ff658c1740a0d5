package consensus

import (
	"context"
	"fmt"

	"github.com/hashicorp/raft"

	"github.com/segue-cluster/segue"
)

// Campaign makes this voter start an election now, unless the given term has ended or it has already done so in
// that term. As in a leadership transfer, the others vote even though they still know a leader. An unnecessary call
// deposes a working leader, but is safe.
func (r *Raft) Campaign(ctx context.Context, term uint64) error {
	node := r.current()
	if role, _, _ := r.roleOf(r.self); node == nil || role != voter {
		return fmt.Errorf("campaign: this node is not a running voter: %w", segue.ErrRefused)
	}

	if node.CurrentTerm() != term || node.State() != raft.Follower {
		return nil
	}

	last := r.campaigned.Swap(term)
	if last == term {
		return nil
	}

	request := &raft.TimeoutNowRequest{ProtocolVersion: protocolVersion}

	select {
	case r.inbox <- raft.RPC{Command: request, RespChan: make(chan raft.RPCResponse, 1)}:
		return nil
	case <-ctx.Done():
		return fmt.Errorf("campaign: %w: %w", segue.ErrRetry, context.Cause(ctx))
	}
}
