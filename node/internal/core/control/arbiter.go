package control

import (
	"context"
	"errors"
	"fmt"
	"log/slog"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/cluster"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/node/internal/core/codec"
)

// Arbiter lets the data plane agree on ownership through the control plane.
type Arbiter struct {
	Cluster *cluster.Cluster
	Log     *slog.Logger
	// Dropping is called with the mirror that this node is about to end. It may be nil.
	Dropping func(mirror segue.NodeID)
}

var _ handoff.Arbiter = (*Arbiter)(nil)

// Open implements [handoff.Arbiter].
func (a *Arbiter) Open(ctx context.Context, s handoff.Session, shards []handoff.ShardEpoch) ([]bool, error) {
	return a.each(ctx, openCommand(s, shards))
}

func openCommand(s handoff.Session, shards []handoff.ShardEpoch) ownership.Open {
	cmd := ownership.Open{
		Session: s.ID, From: s.From.Node, FromInc: s.From.Inc, To: s.To.Node, ToInc: s.To.Inc, Bake: s.Bake, Pair: s.Pair,
	}
	for _, e := range shards {
		cmd.Shards = append(cmd.Shards, ownership.ShardEpoch(e))
	}

	return cmd
}

// Commit implements [handoff.Arbiter].
func (a *Arbiter) Commit(
	ctx context.Context, s segue.SessionID, shards []handoff.ShardTally, pauses []byte, fired map[handoff.Rule]uint64,
) ([]bool, error) {
	cmd := ownership.Commit{Session: s, Pauses: pauses}

	if len(fired) > 0 {
		cmd.Pacing = map[string]uint64{}

		for r, n := range fired {
			cmd.Pacing[string(r)] = n
		}
	}

	for _, t := range shards {
		cmd.Shards = append(cmd.Shards, ownership.Tally{
			Shard: t.Shard, Processes: t.Tally.Processes, Bytes: t.Tally.Bytes, Digest: t.Tally.Digest,
		})
	}

	return a.each(ctx, cmd)
}

// Abort implements [handoff.Arbiter].
func (a *Arbiter) Abort(ctx context.Context, s segue.SessionID, shards []segue.ShardID, reason string) error {
	r, err := a.Cluster.Propose(ctx, ownership.Abort{Session: s, Shards: shards, Reason: codec.Clip(reason)})
	if err != nil {
		return err
	}

	for _, v := range r.Verdicts {
		if v.Refusal == ownership.RefusedSuspended {
			return fmt.Errorf("abort session %d: this node is suspended: %w", s, segue.ErrRetry)
		}
	}

	return nil
}

// OutOfSync implements [handoff.Arbiter].
func (a *Arbiter) OutOfSync(ctx context.Context, s segue.SessionID, shards []segue.ShardID) error {
	a.Cluster.Table(func(t *ownership.Table) {
		if m := t.At(shards[0]).Mirror; m.Session == s && a.Dropping != nil {
			a.Dropping(m.Node)
		}
	})

	r, err := a.Cluster.Propose(ctx, ownership.OutOfSync{Session: s, Shards: shards})
	if err != nil {
		return err
	}

	// The driver repeats the proposal until the local log has it, which would flood a log that lags behind.
	return a.Cluster.Until(ctx, func(t *ownership.Table) bool { return t.Index >= r.Index })
}

// Quarantine implements [handoff.Arbiter].
func (a *Arbiter) Quarantine(
	ctx context.Context, s segue.SessionID, shard segue.ShardID, process segue.Address, reason string,
) (bool, error) {
	done, err := a.each(ctx, ownership.Quarantine{Session: s, Shard: shard, Process: process.String(), Reason: codec.Clip(reason)})
	if err != nil || !done[0] {
		return false, err
	}

	a.Log.WarnContext(ctx, "process cannot be transferred; it stays on this node without a mirror",
		"process", process.String(), "because", reason)

	return true, nil
}

// Hold implements [handoff.Arbiter].
func (a *Arbiter) Hold(ctx context.Context, shard segue.ShardID, reason, process string) error {
	_, err := a.Cluster.Propose(ctx, ownership.HoldShards{
		Shards: []segue.ShardID{shard}, Reason: codec.Clip(reason), Process: codec.Clip(process),
	})

	return err
}

// ReportLoss implements [handoff.Arbiter].
func (a *Arbiter) ReportLoss(ctx context.Context, l handoff.Loss) error {
	return RecordLoss(ctx, a.Cluster, l)
}

// Announce records in Raft that a shard which this node had reported as empty is getting a process, so that every
// future leader knows. It uses a loss report that counts no processes.
func (a *Arbiter) Announce(ctx context.Context, shard handoff.ShardEpoch) error {
	r, err := a.Cluster.Propose(ctx, ownership.ReportLoss{
		Shard: ownership.ShardEpoch(shard), Node: a.Cluster.ID(), Inc: a.Cluster.Inc(),
	})

	return errors.Join(err, r.Err())
}

// each proposes a command and reports, for each of its shards, whether it was applied.
func (a *Arbiter) each(ctx context.Context, cmd ownership.Command) ([]bool, error) {
	r, err := a.Cluster.Propose(ctx, cmd)
	if err != nil {
		return nil, err
	}

	done := make([]bool, len(r.Verdicts))
	for i, v := range r.Verdicts {
		done[i] = v.Refusal == ownership.Done
	}

	return done, nil
}
