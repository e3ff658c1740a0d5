package handoff

import (
	"context"

	"github.com/segue-cluster/segue"
)

// Lose reports that the host has given up the state of a process. Its shard moves only once the log has the loss.
func (d *Driver) Lose(shard segue.ShardID, addr segue.Address) {
	d.at(shard, addr, func(r *Replica, _ Moment, out *Effects) { r.Lose(addr, out) })
}

// recordLosses proposes the oldest loss of a shard that the log lacks. Reports go one at a time, because the table
// would take one of two concurrent reports for a retry. The caller holds the shard's lock.
func (d *Driver) recordLosses(s *slot) {
	r := s.replica

	loss, pending := r.Unrecorded()
	if !pending || s.reporting == r {
		return
	}

	l := Loss{Shard: ShardEpoch{Shard: s.shard, Epoch: r.View().Epoch}, From: loss.From, Names: loss.Names}

	if d.spawn(func(ctx context.Context) { d.recordLoss(ctx, s, r, l) }) {
		s.reporting = r
	}
}

func (d *Driver) recordLoss(ctx context.Context, s *slot, r *Replica, l Loss) {
	if l.Names == nil || len(l.Names) > 0 {
		d.cfg.Logger.ErrorContext(ctx, "processes were lost with their node", "shard", s.shard, "node", l.From.Node, "named", len(l.Names))
	}

	d.retryProposal(ctx, func(ctx context.Context) error { return d.cfg.Arbiter.ReportLoss(ctx, l) })

	defer s.lock().Unlock()

	if ctx.Err() == nil && s.replica == r {
		s.reporting = nil
		d.step(s, (*Replica).Recorded)
		d.step(s, func(r *Replica, _ Moment, out *Effects) { r.Compare(out) }) // the mirror may have what was lost
		d.nudge()
	}
}
