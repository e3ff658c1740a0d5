package control

import (
	"context"
	"fmt"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/cluster/ownership"
	"github.com/segue-cluster/segue/handoff"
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

	return a.Open(ctx, s, epochs)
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
