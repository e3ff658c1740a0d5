package cluster

import (
	"context"
	"slices"
	"time"

	"github.com/segue-cluster/segue/cluster/internal/local"
	"github.com/segue-cluster/segue/cluster/internal/stopstate"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
)

const withdrawTimeout = time.Second // bounds [Cluster.Withdraw], which delays a checkpoint

// Withdraw tells the leader that this node has stopped serving for good, and is about to save its copies. The leader
// gives it no further shard, and suspends it if it has or is a mirror. No mirror of its shards can end then, and the
// log proves that they have all its acknowledged writes.
//
// Withdraw waits until this node and the stopping owners that it mirrors are suspended. An owner that still serves
// would end its mirror as soon as this node closes the stream.
func (c *Cluster) Withdraw(ctx context.Context) {
	if !c.local.Stop.Apply(stopstate.Withdraw) {
		return
	}

	local.Wake(c.local.RenewEarly)

	if _, led := c.local.Raft.Leader(); !led || !c.local.Joined() {
		return
	}

	ctx, cancel := context.WithTimeout(ctx, withdrawTimeout)
	defer cancel()

	_ = c.local.Machine.Until(ctx, func(t *ownership.Table) bool { // the copies are saved in any case
		if t.Serves(c.local.ID, c.local.Inc()) && local.Partnered(t, c.local.ID) {
			return false
		}

		return !slices.ContainsFunc(t.Shards, func(s ownership.Shard) bool {
			return s.Mirror.Node == c.local.ID && t.Serves(s.Owner, s.OwnerInc) && t.Members[s.Owner].Draining
		})
	})
}
