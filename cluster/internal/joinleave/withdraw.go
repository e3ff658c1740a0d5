package joinleave

import (
	"context"
	"slices"
	"time"

	"github.com/segue-cluster/segue/cluster/internal/local"
	"github.com/segue-cluster/segue/cluster/internal/stopstate"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
)

const withdrawTimeout = time.Second // bounds [Subsystem.Withdraw], which delays a checkpoint

// Withdraw tells the leader that this node has stopped serving for good, and is about to save its copies. The leader
// gives it no further shard, and suspends it if it has or is a mirror. No mirror of its shards can end then, and the
// log proves that they have all its acknowledged writes.
//
// Withdraw waits until this node and the stopping owners that it mirrors are suspended. An owner that still serves
// would end its mirror as soon as this node closes the stream.
func (s *Subsystem) Withdraw(ctx context.Context) {
	if !s.local.Stop.Apply(stopstate.Withdraw) {
		return
	}

	local.Wake(s.local.RenewEarly)

	if _, led := s.local.Raft.Leader(); !led || !s.local.Joined() {
		return
	}

	ctx, cancel := context.WithTimeout(ctx, withdrawTimeout)
	defer cancel()

	_ = s.local.Machine.Until(ctx, func(t *ownership.Table) bool { // the copies are saved in any case
		if t.Serves(s.local.ID, s.local.Inc()) && local.Partnered(t, s.local.ID) {
			return false
		}

		return !slices.ContainsFunc(t.Shards, func(row ownership.Shard) bool {
			return row.Mirror.Node == s.local.ID && t.Serves(row.Owner, row.OwnerInc) && t.Members[row.Owner].Draining
		})
	})
}
