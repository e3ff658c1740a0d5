package cluster

import (
	"context"
	"fmt"
	"slices"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/cluster/internal/succession"
	"github.com/segue-cluster/segue/cluster/ownership"
	"github.com/segue-cluster/segue/cluster/placement"
)

// KeptUnknown is the incarnation that [Config].Kept returns while it cannot tell what the node has
// stored. It precedes every member, so leaders of all versions keep the node's shards waiting.
const KeptUnknown segue.Incarnation = succession.Unknown

// prepareRestart protects the stored shards of a member whose next start asks to join. It runs
// on the leader.
func (c *Cluster) prepareRestart(ctx context.Context, req *ownership.Join) error {
	if !c.leases.leading() { // the table may not show the former start yet
		return segue.ErrNoLeader
	}

	if former := c.record(req.Node); former.Storage() == ownership.StorageNone {
		return nil
	}

	if err := c.leases.wait(ctx); err != nil { // the table must show the last proposals of the former start
		return err
	}

	var refusal error

	c.machine.View(func(t *ownership.Table) {
		if former := t.Members[req.Node]; former.Storage() != ownership.StorageOf(req.Start) && t.Owns(req.Node) {
			refusal = fmt.Errorf("%s still owns durable shards, but was started without their store; "+
				"restart it with its former durability settings: %w", req.Name, segue.ErrUnsupported)
		}
	})

	return refusal
}

// awaitOwners delays the Join of a former mirror; see [succession.MirroredOwners]. An owner that is
// restarting has its own disk. It runs on the leader.
func (c *Cluster) awaitOwners(req *ownership.Join) error {
	var owners []ownership.Member

	c.machine.View(func(t *ownership.Table) { owners = succession.MirroredOwners(t, req.Node) })

	former := c.record(req.Node)
	_, asked := c.leases.twin(&former, req.Start)

	for _, owner := range owners {
		if !c.leases.heardSince(&owner, asked) && !c.rejoins(&owner) {
			return fmt.Errorf("checking whether %s, whose shards this node mirrored, is running: %w", owner.Name, segue.ErrRetry)
		}
	}

	return nil
}

// MirroredBy returns the former incarnation of this node that was a shard's mirror for as long as
// an incarnation of its owner served it, or 0. It may be called within [Cluster.Table].
func (c *Cluster) MirroredBy(shard segue.ShardID, owner segue.Incarnation) segue.Incarnation {
	if former := c.machine.FormerMirror(shard); former.Node == c.id && former.OwnerInc == owner {
		return former.Inc
	}

	return 0
}

// GuardDataDir records whether the data directory holds process state that Segue 0.1.0 cannot
// read. While it does, that release refuses to start on it.
func (c *Cluster) GuardDataDir(guarded bool) error { return c.store.SetGuarded(guarded) }

// firstOwners returns the hosts that may receive the shards of a new cluster. If any host has a
// store, only those count: the others would start its processes empty. A shared store must be verified.
func (c *Cluster) firstOwners(t *ownership.Table) []segue.NodeID {
	storing := placement.Eligible(t, func(m *ownership.Member) bool { return m.Storage() != ownership.StorageNone })
	if len(storing) == 0 {
		return placement.Hosts(t, placement.Any)
	}

	return slices.DeleteFunc(storing, func(id segue.NodeID) bool {
		m := t.Members[id]

		return m.Storage() == ownership.StorageShared && (!c.leases.leased(&m) || t.Profiles[id].Unverified)
	})
}
