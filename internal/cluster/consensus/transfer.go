package consensus

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"time"

	"github.com/hashicorp/raft"

	"github.com/segue-cluster/segue"
)

// TransferTo transfers leadership to another voter and waits until this node follows it. It
// does nothing if that node is already the leader, and returns [segue.ErrRefused] for a
// nonvoter. It requires the leader. Proposals fail with [segue.ErrRetry] during the transfer.
// An unknown outcome means that this node has lost or may soon lose leadership, without
// knowing whether the other node has it.
func (r *Raft) TransferTo(ctx context.Context, id segue.NodeID) error {
	ctx, cancel := r.withDefaultWait(ctx)
	defer cancel()

	if err := r.transfer(ctx, id); err != nil {
		return fmt.Errorf("transfer leadership to node %s: %w", id, err)
	}

	return nil
}

func (r *Raft) transfer(ctx context.Context, id segue.NodeID) error {
	if leader, ok := r.Leader(); ok && leader == id {
		return nil
	}

	if !r.IsLeader() {
		return r.refuse()
	}

	if role, _, _ := r.roleOf(id); role != voter {
		return fmt.Errorf("it is not a voter: %w", segue.ErrRefused)
	}

	// Raft first waits for the target to catch up, and refuses all proposals meanwhile. An unreachable target
	// cannot catch up, so do not begin.
	if _, away := r.away.Load(serverID(id)); away {
		return fmt.Errorf("it is unreachable: %w", segue.ErrRetry)
	}

	if !r.guard.admits(serverID(id)) {
		return fmt.Errorf("it has not caught up since the last attempt: %w", segue.ErrRetry)
	}

	if extra := r.cfg.DiskAllowance(); extra > 0 { // the target must write its pending entries within the election timeout
		r.restartElectionTimer(extra)
		defer r.restartElectionTimer(0)
	}

	r.beginHandover(r.Term() + 1)

	_, err := call(ctx, r, func(node *raft.Raft, _ time.Duration) (struct{}, error) {
		return struct{}{}, transferError(node, r.outcome(node.LeadershipTransferToServer(serverID(id), address(id))))
	})
	if err != nil {
		r.guard.fail(serverID(id))

		return err
	}

	for { // Raft waits only until this node has stepped down
		changed := r.LeaderChanged()

		switch leader, ok := r.Leader(); {
		case ok && leader == id:
			return nil
		case ok:
			return fmt.Errorf("node %s was elected instead: %w", leader, segue.ErrRetry)
		}

		select {
		case <-changed:
		case <-ctx.Done():
			return fmt.Errorf("%w: no leader is known yet: %w", segue.ErrOutcomeUnknown, context.Cause(ctx))
		}
	}
}

// outcome waits for a transfer, or for Raft's end. Raft never answers a transfer that is still queued at its shutdown, and leaves
// the field that would end the wait unset. The future's type is unexported.
func (r *Raft) outcome(f raft.Future) error {
	if v := reflect.ValueOf(f); v.Kind() == reflect.Pointer {
		if field := v.Elem().FieldByName("ShutdownCh"); field.CanSet() {
			field.Set(reflect.ValueOf(r.ended))
		}
	}

	return f.Error()
}

// transferError classifies the result of a leadership transfer. It returns an error if Raft rejected the transfer,
// or if it failed and this node still leads. It returns nil once this node has stepped down.
func transferError(node *raft.Raft, err error) error {
	for _, refused := range []error{
		raft.ErrNotLeader, raft.ErrLeadershipTransferInProgress, raft.ErrEnqueueTimeout, raft.ErrRaftShutdown,
	} {
		if errors.Is(err, refused) {
			return err
		}
	}

	if err != nil && node.State() == raft.Leader {
		return fmt.Errorf("%w: %w: %w", errRefused, segue.ErrRetry, err)
	}

	return nil
}
