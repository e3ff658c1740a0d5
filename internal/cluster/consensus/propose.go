package consensus

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"github.com/segue-cluster/segue"
)

// DefaultWait is the deadline of a call whose ctx has none. [Config].DiskAllowance is added to it.
const DefaultWait = 10 * time.Second

// applied is the result of a successful proposal.
type applied struct {
	index  uint64
	result any
}

// Propose appends a copy of data, 1 to [MaxProposal] bytes, to the log and waits until this
// node has applied it. It returns the entry's index and the machine's result.
//
// The package documentation describes the three outcomes. After [segue.ErrOutcomeUnknown] the
// entry may still be applied, so the machine must recognize a repeated proposal.
func (r *Raft) Propose(ctx context.Context, data []byte) (index uint64, result any, err error) {
	switch {
	case len(data) == 0:
		return 0, nil, fmt.Errorf("propose: the entry is empty: %w", segue.ErrBadRequest)
	case len(data) > MaxProposal:
		return 0, nil, fmt.Errorf("propose: the entry has %d bytes, want at most %d: %w", len(data), MaxProposal, segue.ErrTooLarge)
	}

	data = slices.Clone(data)

	out, err := call(ctx, r, func(node *raft.Raft, enqueue time.Duration) (applied, error) {
		f := node.Apply(data, enqueue)
		if err := f.Error(); err != nil {
			return applied{}, err
		}

		return applied{f.Index(), f.Response()}, nil
	})
	if err != nil {
		return 0, nil, fmt.Errorf("propose: %w", err)
	}

	return out.index, out.result, nil
}

// Barrier writes an entry and waits until this node has applied all earlier ones. Success
// proves that this node was the leader after the call began, and that its state includes
// everything committed before. The outcomes are those of Propose; an unknown one is harmless.
func (r *Raft) Barrier(ctx context.Context) error {
	_, err := call(ctx, r, func(node *raft.Raft, enqueue time.Duration) (struct{}, error) {
		f := node.Barrier(enqueue)
		if err := f.Error(); err != nil {
			return struct{}{}, err
		}

		if entry, ok := f.(raft.IndexFuture); ok {
			r.fsm.markApplied(entry.Index())
		}

		return struct{}{}, nil
	})
	if err != nil {
		return fmt.Errorf("barrier: %w", err)
	}

	return nil
}

// Settled returns the current term, and whether this node is the leader and its machine has applied the whole log.
// A newer leader may exist unnoticed. To get the guarantee of [Raft.Barrier] without a log write, the caller must
// then check that a majority of voters is still in that term.
func (r *Raft) Settled() (term uint64, ok bool) {
	node := r.current()
	if node == nil {
		return 0, false
	}

	term = node.CurrentTerm()
	leads := node.State() == raft.Leader && node.CurrentTerm() == term
	last := node.LastIndex()

	r.fsm.mu.Lock()
	defer r.fsm.mu.Unlock()

	return term, leads && r.fsm.done >= last
}

// call runs fn, a Raft operation that requires the leader, and waits until it returns or ctx is done. The enqueue
// argument limits how long Raft may take to accept the request.
func call[T any](ctx context.Context, r *Raft, fn func(node *raft.Raft, enqueue time.Duration) (T, error)) (T, error) {
	var zero T

	ctx, cancel := r.withDefaultWait(ctx)
	defer cancel()

	if ctx.Err() != nil {
		return zero, fmt.Errorf("%w: %w", segue.ErrRetry, context.Cause(ctx))
	}

	node, err := r.enter()
	if err != nil {
		return zero, err
	}

	if !r.IsLeader() {
		r.leave()

		return zero, notLeader(node)
	}

	deadline, _ := ctx.Deadline()
	enqueue := min(max(time.Until(deadline), time.Millisecond), DefaultWait+r.cfg.DiskAllowance())

	return wait(ctx, r, func() (T, error) {
		v, err := fn(node, enqueue)

		return v, translate(node, err)
	})
}

// wait runs fn on a new goroutine, because Raft's futures take no context, and waits until fn returns, the store
// fails or ctx is done. The caller must have called enter; wait calls leave when fn returns.
func wait[T any](ctx context.Context, r *Raft, fn func() (T, error)) (T, error) {
	type outcome struct {
		value T
		err   error
	}

	ended := make(chan outcome, 1)

	go func() {
		defer r.leave()

		v, err := fn()
		ended <- outcome{v, err}
	}()

	var zero T

	select {
	case out := <-ended:
		return out.value, out.err
	case <-r.deposed.next():
		return zero, fmt.Errorf("%w: %w", segue.ErrOutcomeUnknown, raft.ErrLeadershipLost)
	case <-r.cfg.Store.failed(): // raft may never answer
		return zero, fmt.Errorf("%w: %w", segue.ErrOutcomeUnknown, r.cfg.Store.failure())
	case <-ctx.Done():
		return zero, fmt.Errorf("%w: %w", segue.ErrOutcomeUnknown, context.Cause(ctx))
	}
}

func (r *Raft) withDefaultWait(ctx context.Context) (context.Context, context.CancelFunc) {
	if _, ok := ctx.Deadline(); ok {
		return context.WithCancel(ctx)
	}

	return context.WithTimeout(ctx, DefaultWait+r.cfg.DiskAllowance())
}

// enter registers a pending call, which Run waits for until leave is called. It fails if the node is not running
// or too many calls are pending.
func (r *Raft) enter() (*raft.Raft, error) {
	r.mu.Lock()
	defer r.mu.Unlock()

	switch r.phase {
	case idle, founding, starting:
		return nil, &NotLeaderError{}
	case draining, stopped:
		return nil, fmt.Errorf("%w: %w", segue.ErrRetry, segue.ErrStopping)
	case running:
	}

	if r.calls == maxConcurrent {
		return nil, fmt.Errorf("%d calls are already waiting for Raft: %w", maxConcurrent, segue.ErrRetry)
	}

	r.calls++

	return r.node, nil
}

func (r *Raft) leave() {
	r.mu.Lock()
	defer r.mu.Unlock()

	r.calls--

	if r.calls == 0 && r.quiet != nil {
		close(r.quiet)
		r.quiet = nil
	}
}

func notLeader(node *raft.Raft) error {
	_, server := node.LeaderWithID()

	id, err := segue.ParseNodeID(string(server))
	if err != nil { // the ID is empty while no leader is known
		return &NotLeaderError{}
	}

	return &NotLeaderError{Leader: id}
}

// translate classifies a Raft error as a refusal, after which nothing was written, or as
// [segue.ErrOutcomeUnknown]. An unrecognized error is an unknown outcome.
func translate(node *raft.Raft, err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, errRefused):
		return err
	case errors.Is(err, raft.ErrNotLeader):
		return notLeader(node)
	case errors.Is(err, raft.ErrEnqueueTimeout), errors.Is(err, raft.ErrLeadershipTransferInProgress):
		return fmt.Errorf("%w: %w", segue.ErrRetry, err)
	}

	return fmt.Errorf("%w: %w", segue.ErrOutcomeUnknown, err)
}
