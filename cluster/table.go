package cluster

import (
	"context"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/cluster/internal/fsm"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
)

// An Update is what one log entry changed on this node. See [fsm.Update] for its fields.
type Update = fsm.Update

// ShardState is a shard's record and the status of its nodes. See [fsm.ShardState] for its fields.
type ShardState = fsm.ShardState

// A Route identifies the owner of a shard. See [fsm.Route] for its fields.
type Route = fsm.Route

// States returns the state of every shard in the local table, and the index that it reflects.
// Updates up to that index are redundant.
func (c *Cluster) States() (uint64, []ShardState) { return c.local.Machine.States() }

// Changed returns a channel that is closed when the next log entry is applied.
func (c *Cluster) Changed() <-chan struct{} { return c.local.Machine.Changed() }

// CatchUp waits until the local table has every change that the leader has now, and so every
// change that another node can have reported.
func (c *Cluster) CatchUp(ctx context.Context) error {
	leader, err := c.local.FindLeader(ctx)
	if err != nil {
		return err
	}

	s, err := c.local.StatusOf(ctx, leader)
	if err != nil {
		return err
	}

	return c.local.Machine.Until(ctx, func(t *ownership.Table) bool { return t.Index >= s.Table })
}

// Route returns the node that serves a process according to the local table. That is the shard's owner, unless the
// process is quarantined and so has an owner of its own. The route is zero before the cluster has formed.
func (c *Cluster) Route(shard segue.ShardID, addr segue.Address) (r Route, quarantined bool) {
	return c.local.Machine.Route(shard, addr)
}

// Table calls f with the local table, which f must neither modify nor retain.
func (c *Cluster) Table(f func(t *ownership.Table)) { c.local.Table(f) }

// Until waits until done returns true for the local table.
func (c *Cluster) Until(ctx context.Context, done func(t *ownership.Table) bool) error {
	return c.local.Until(ctx, done)
}

// Shards returns the number of shards, 0 before the cluster is formed.
func (c *Cluster) Shards() uint32 { return c.local.Shards() }

// Propose appends a command to the log through the leader. See [local.Node.Propose] for its outcomes.
func (c *Cluster) Propose(ctx context.Context, cmd ownership.Command) (ownership.Result, error) {
	return c.local.Propose(ctx, cmd)
}

// A NamedLoss has a Loss and the Name of its node at the time of the failure.
type NamedLoss = fsm.NamedLoss

// Losses returns the newest [ownership.MaxLosses] losses, and older ones whose shards still
// refuse calls because of them, oldest first.
func (c *Cluster) Losses() []NamedLoss { return c.local.Machine.Losses() }

// LossTotals returns the number of losses and of lost processes, including those that
// [Cluster.Losses] no longer lists.
func (c *Cluster) LossTotals() (losses int, processes uint64) { return c.local.Machine.LossTotals() }
