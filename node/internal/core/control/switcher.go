package control

import (
	"context"
	"fmt"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
)

// Switch implements [handoff.Switcher].
func (a *Arbiter) Switch(ctx context.Context, s handoff.Session, shards []handoff.MirroredShard) ([]bool, error) {
	var (
		assign ownership.AssignMirror
		epochs []handoff.ShardEpoch
		ends   = map[segue.SessionID][]segue.ShardID{}
	)

	for _, m := range shards {
		assign.Moves = append(assign.Moves, ownership.Move{Shard: m.Shard, To: s.To.Node})
		epochs = append(epochs, m.ShardEpoch)
		ends[m.Mirror] = append(ends[m.Mirror], m.Shard)
	}

	if _, err := a.Cluster.Propose(ctx, assign); err != nil {
		return nil, err
	}

	delete(ends, 0)

	for id, list := range ends {
		r, err := a.Cluster.Propose(ctx, ownership.OutOfSync{Session: id, Shards: list})
		if err != nil {
			return nil, err
		}

		for _, v := range r.Verdicts {
			// The old mirror is still in place, so Open would be refused, and the standby would not learn that it
			// must drop its copy. Have the driver retry instead.
			if v.Refusal == ownership.RefusedSuspended {
				return nil, fmt.Errorf("end the mirror of shard %d: this node is suspended: %w", v.Shard, segue.ErrRetry)
			}
		}
	}

	return a.openPairing(ctx, s, epochs)
}

// openPairing proposes the Open of a standby's pairing, and reports for which shards the log has it. A refusal does not
// tell: an earlier attempt whose answer was lost may have opened the pairing, and the standby may have committed it. If
// the owner then stopped waiting for the standby, the mirror would lack acknowledged writes.
func (a *Arbiter) openPairing(ctx context.Context, s handoff.Session, shards []handoff.ShardEpoch) ([]bool, error) {
	r, err := a.Cluster.Propose(ctx, openCommand(s, shards))
	if err != nil {
		return nil, err
	}

	logged := make([]bool, len(shards))

	err = a.Cluster.Until(ctx, func(t *ownership.Table) bool {
		for i, at := range shards {
			logged[i] = t.Shards[at.Shard].LastSession >= s.ID
		}

		return t.Index >= r.Index
	})

	return logged, err
}

// Adopt implements [handoff.Switcher].
func (a *Arbiter) Adopt(ctx context.Context, shard handoff.ShardEpoch) error {
	self := a.Cluster.ID()

	// The table refuses to reassign a shard to a draining node. Wait until the drain ends or the shard has another
	// owner.
	err := a.Cluster.Until(ctx, func(t *ownership.Table) bool {
		return !t.Members[self].Draining || t.Shards[shard.Shard].Epoch != shard.Epoch
	})
	if err != nil {
		return err
	}

	r, err := a.Cluster.Propose(ctx, ownership.Reassign{Shard: ownership.ShardEpoch(shard), To: self, ToInc: a.Cluster.Inc()})
	if err != nil || r.Verdicts[0].Refusal == ownership.RefusedEpoch {
		return err
	}

	return r.Err()
}
