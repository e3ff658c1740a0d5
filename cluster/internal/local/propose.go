package local

import (
	"context"
	"errors"
	"fmt"
	"math"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/cluster/internal/fsm"
	"github.com/segue-cluster/segue/cluster/internal/request"
	"github.com/segue-cluster/segue/internal/base/clock"
	"github.com/segue-cluster/segue/internal/cluster/builds"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/shard/notes"
)

// allOpens is the capacity of the semaphore of Open commands, of which each acquires 1.
const allOpens = math.MaxInt64

// Propose appends a command to the log through the leader and returns the result of applying
// it. Commands are idempotent, so it retries while the outcome is unknown, until ctx is done
// or this node has left.
//
// If the error is nil, the entry was applied, and the result has a verdict for each shard. If
// it matches [segue.ErrOutcomeUnknown], the entry may still be applied. Any other error means
// that it was not written.
func (n *Node) Propose(ctx context.Context, cmd ownership.Command) (ownership.Result, error) {
	entry, err := n.Encode(cmd)
	if err != nil {
		return ownership.Result{}, fmt.Errorf("propose: %w", err)
	}

	maybe := false // an earlier try may have been written

	for {
		r, err := n.proposeOnce(ctx, cmd.Type(), entry)
		if err == nil {
			return *r, nil
		}

		maybe = maybe || errors.Is(err, segue.ErrOutcomeUnknown) || ctx.Err() != nil
		again := errors.Is(err, segue.ErrOutcomeUnknown) || errors.Is(err, segue.ErrNoLeader) || errors.Is(err, segue.ErrRetry)

		if again && !n.Machine.Stopped() && clock.Pause(ctx, RetryPause) {
			continue
		}

		if maybe && !errors.Is(err, segue.ErrOutcomeUnknown) {
			err = fmt.Errorf("%w: %w", segue.ErrOutcomeUnknown, err)
		}

		return ownership.Result{}, fmt.Errorf("propose %s: %w", cmd.Type(), err)
	}
}

// Encode returns the log entry for a command of this node.
func (n *Node) Encode(cmd ownership.Command) ([]byte, error) {
	return ownership.Encode(cmd, n.Start, n.Seq.Add(1))
}

// proposeOnce asks the node that is believed to lead. A Fence or a Join always takes the way of a request, whose handler orders it.
func (n *Node) proposeOnce(ctx context.Context, typ ownership.Type, entry []byte) (*ownership.Result, error) {
	if n.Raft.IsLeader() && typ != ownership.TypeFence && typ != ownership.TypeJoin {
		return n.Append(ctx, typ, entry)
	}

	leader, ok := n.Raft.Leader()
	if !ok {
		return nil, segue.ErrNoLeader
	}

	r, err := request.OpPropose.Ask(ctx, n, leader, &request.ProposeBody{Entry: entry})
	if err != nil {
		return nil, err
	}

	return &r, nil
}

// Append appends an entry on this node, if it leads. An Open waits while [Node.HoldOpens] is in effect.
func (n *Node) Append(ctx context.Context, typ ownership.Type, entry []byte) (*ownership.Result, error) {
	if typ == ownership.TypeOpen {
		done, err := n.acquireOpens(ctx, 1)
		if err != nil {
			return nil, err
		}
		defer done()
	}

	_, v, err := n.Raft.Propose(ctx, entry)
	if err != nil {
		return nil, fmt.Errorf("raft: %w", err)
	}

	a, ok := v.(fsm.Outcome)

	switch {
	case !ok:
		return nil, fmt.Errorf("the table returned %T: %w", v, segue.ErrInternal)
	case a.Err != nil:
		return nil, a.Err
	}

	return &a.Result, nil
}

// HoldOpens keeps this leader from appending an Open until the caller calls done.
func (n *Node) HoldOpens(ctx context.Context) (done func(), err error) {
	return n.acquireOpens(ctx, allOpens)
}

func (n *Node) acquireOpens(ctx context.Context, weight int64) (done func(), err error) {
	if err := n.opens.Acquire(ctx, weight); err != nil {
		return nil, fmt.Errorf("%w: %w", segue.ErrRetry, err)
	}

	return func() { n.opens.Release(weight) }, nil
}

// RecordBuild returns the release of a build, once the log has recorded it.
func (n *Node) RecordBuild(ctx context.Context, claim builds.Claim, v builds.View) (release string, _ error) {
	var (
		stored notes.Note[[]notes.Built]
		list   []notes.Built
	)

	v.Now = n.cfg.Time.Now()

	n.Machine.View(func(t *ownership.Table) {
		stored, v.Table = notes.Builds.Read(t), t
		release, list = v.Resolve(claim)
	})

	_, err := stored.Update(ctx, n, list)

	return release, err
}
