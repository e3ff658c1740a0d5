package cluster

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/cluster/internal/fsm"
	"github.com/segue-cluster/segue/internal/base/clock"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
)

// retryPause is the time between two tries to reach the leader.
const retryPause = 50 * time.Millisecond

// Propose appends a command to the log through the leader and returns the result of applying
// it. Commands are idempotent, so it retries while the outcome is unknown, until ctx is done
// or this node has left.
//
// If the error is nil, the entry was applied, and the result has a verdict for each shard. If
// it matches [segue.ErrOutcomeUnknown], the entry may still be applied. Any other error means
// that it was not written.
func (c *Cluster) Propose(ctx context.Context, cmd ownership.Command) (ownership.Result, error) {
	entry, err := ownership.Encode(cmd, c.start, c.seq.Add(1))
	if err != nil {
		return ownership.Result{}, fmt.Errorf("propose: %w", err)
	}

	maybe := false // an earlier try may have been written

	for {
		r, err := c.proposeOnce(ctx, entry)
		if err == nil {
			return *r, nil
		}

		maybe = maybe || errors.Is(err, segue.ErrOutcomeUnknown) || ctx.Err() != nil
		again := errors.Is(err, segue.ErrOutcomeUnknown) || errors.Is(err, segue.ErrNoLeader) || errors.Is(err, segue.ErrRetry)

		if again && !c.machine.Stopped() && clock.Pause(ctx, retryPause) {
			continue
		}

		if maybe && !errors.Is(err, segue.ErrOutcomeUnknown) {
			err = fmt.Errorf("%w: %w", segue.ErrOutcomeUnknown, err)
		}

		return ownership.Result{}, fmt.Errorf("propose %s: %w", cmd.Type(), err)
	}
}

// proposeAsLeader appends a command that depends on this leader's own observations. It never forwards the command,
// because a later leader may know more.
func (c *Cluster) proposeAsLeader(ctx context.Context, cmd ownership.Command) (ownership.Result, error) {
	entry, err := ownership.Encode(cmd, c.start, c.seq.Add(1))
	if err != nil {
		return ownership.Result{}, fmt.Errorf("propose: %w", err)
	}

	r, err := c.proposeHere(ctx, entry)
	if err != nil {
		return ownership.Result{}, fmt.Errorf("propose %s: %w", cmd.Type(), err)
	}

	return *r, nil
}

// proposeOnce asks the node that is believed to lead.
func (c *Cluster) proposeOnce(ctx context.Context, entry []byte) (*ownership.Result, error) {
	if c.raft.IsLeader() {
		return c.proposeHere(ctx, entry)
	}

	leader, ok := c.raft.Leader()
	if !ok {
		return nil, segue.ErrNoLeader
	}

	r, err := opPropose.ask(ctx, c, leader, &proposeBody{Entry: entry})
	if err != nil {
		return nil, err
	}

	return &r, nil
}

var opPropose = op[proposeBody, ownership.Result]{code: codePropose}

// serveProposal handles opPropose on the leader.
func (c *Cluster) serveProposal(ctx context.Context, _ segue.NodeID, b *proposeBody) (*ownership.Result, error) {
	return c.proposeHere(ctx, b.Entry)
}

// proposeHere appends an entry on this node, if it leads.
func (c *Cluster) proposeHere(ctx context.Context, entry []byte) (*ownership.Result, error) {
	_, cmd, err := ownership.Decode(entry)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", segue.ErrBadRequest, err)
	}

	done, err := c.order(ctx, cmd)
	if err != nil {
		return nil, err
	}
	defer done()

	_, v, err := c.raft.Propose(ctx, entry)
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
