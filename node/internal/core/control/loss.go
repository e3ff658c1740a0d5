package control

import (
	"context"
	"errors"
	"slices"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/node/internal/core/codec"
)

// A Member reads the ownership table and proposes commands for it. A node's cluster.Cluster is one.
type Member interface {
	ID() segue.NodeID
	Inc() segue.Incarnation
	Table(read func(*ownership.Table))
	Propose(ctx context.Context, cmd ownership.Command) (ownership.Result, error)
	Until(ctx context.Context, holds func(*ownership.Table) bool) error
}

// RecordLoss proposes a loss until the local table has it. It stops if this node is fenced, because the shard's next owner
// reports the missing state itself.
func RecordLoss(ctx context.Context, m Member, l handoff.Loss) error {
	node, inc := m.ID(), m.Inc()

	for {
		var (
			report ownership.ReportLoss
			due    bool
		)

		m.Table(func(t *ownership.Table) {
			report, due = lossReport(&l).Next(t)
			due = due && t.Live(node, inc)
		})

		if !due {
			return nil
		}

		r, err := m.Propose(ctx, report)
		if err == nil {
			err = m.Until(ctx, func(t *ownership.Table) bool { return t.Index >= r.Index })
		}

		if err != nil {
			return err
		}

		recorded := false

		m.Table(func(t *ownership.Table) { // an operator may have accepted the loss already
			recorded = slices.ContainsFunc(t.Losses, func(l ownership.Loss) bool { return l.Index == r.Index })
		})

		if refused, is := errors.AsType[*ownership.RefusedError](r.Err()); recorded || (is && refused.Refusal != ownership.RefusedEpoch) {
			return r.Err()
		}
	}
}

// lossReport returns the command that records a loss.
func lossReport(l *handoff.Loss) ownership.ReportLoss {
	cmd := ownership.ReportLoss{
		Shard: ownership.ShardEpoch(l.Shard), Node: l.From.Node, Inc: l.From.Inc, Count: uint64(len(l.Names)), All: l.Names == nil,
	}
	for _, name := range l.Names[:min(len(l.Names), ownership.MaxLossNames)] {
		cmd.Names = append(cmd.Names, codec.Clip(name))
	}

	return cmd
}
