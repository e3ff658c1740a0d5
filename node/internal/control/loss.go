package control

import (
	"context"
	"errors"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/cluster/ownership"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/node/internal/codec"
)

// A Member reads the ownership table and proposes commands for it. A node's cluster.Cluster is one.
type Member interface {
	ID() segue.NodeID
	Inc() segue.Incarnation
	Table(read func(*ownership.Table))
	Propose(ctx context.Context, cmd ownership.Command) (ownership.Result, error)
	Until(ctx context.Context, holds func(*ownership.Table) bool) error
}

// RecordLoss records a loss in the Raft log, and returns once the local table has it, so that the next report is
// not taken for a retry. If the shard's epoch has changed, it reports again under the new one. A fenced node does
// not: the shard's next owner reports what it lacks.
func RecordLoss(ctx context.Context, m Member, l handoff.Loss) error {
	for live := true; live; {
		var report ownership.ReportLoss

		m.Table(func(t *ownership.Table) { report = lossReport(&l).Distinct(t) })

		r, err := m.Propose(ctx, report)
		if err == nil {
			err = m.Until(ctx, func(t *ownership.Table) bool { return t.Index >= r.Index })
		}

		var refused *ownership.RefusedError
		if err != nil || !errors.As(r.Err(), &refused) || refused.Refusal != ownership.RefusedEpoch {
			return err
		}

		node, inc := m.ID(), m.Inc()

		m.Table(func(t *ownership.Table) {
			if q := t.Isolated(l.Shard.Shard); q != nil && q.Process == "" { // the process has rejoined its shard
				l.Shard.Shard = q.Home
			}

			l.Shard.Epoch = t.At(l.Shard.Shard).Epoch
			live = t.Live(node, inc)
		})
	}

	return nil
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
