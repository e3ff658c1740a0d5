package cluster

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/cluster/internal/lease"
	"github.com/segue-cluster/segue/cluster/internal/succession"
	"github.com/segue-cluster/segue/internal/cluster/gossip"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/cluster/placement"
	"github.com/segue-cluster/segue/internal/shard/notes"
)

// KeptUnknown is the incarnation that [Config].Kept returns while it cannot tell what the node has stored. A node
// reports the shards of its oldest incarnation first, and this value is below every real incarnation. The leader
// therefore expects further reports, and does not reassign the node's shards.
const KeptUnknown segue.Incarnation = succession.Unknown

// prepareRestart refuses the Join of a restarted member that still owns durable shards but now has another type of
// store, or none. It runs on the leader.
func (c *Cluster) prepareRestart(ctx context.Context, req *ownership.Join) error {
	if !c.leases.Leading() { // a new leader's table may not show the previous incarnation yet
		return segue.ErrNoLeader
	}

	if former := c.record(req.Node); former.Storage == ownership.StorageNone {
		return nil
	}

	if err := c.confirmTable(ctx); err != nil { // wait until the table shows the previous incarnation's last proposals
		return err
	}

	var refusal error

	c.machine.View(func(t *ownership.Table) {
		if former := t.Members[req.Node]; former.Storage != ownership.StorageOf(req.Start) && t.Owns(req.Node) {
			refusal = fmt.Errorf("%s still owns durable shards, but was started without their store; "+
				"restart it with its former durability settings: %w", req.Name, segue.ErrUnsupported)
		}
	})

	return refusal
}

// awaitOwners delays the Join of a restarted mirror until each owner that it mirrored has renewed its lease or
// been suspended. The Join ends the mirroring, and the mirror's copy on disk can replace the owner's only if
// the log shows that the owner stopped serving first; see [succession.MirroredOwners]. An owner that is itself
// rejoining has ended, and is suspended at once. This check runs on the leader.
func (c *Cluster) awaitOwners(ctx context.Context, req *ownership.Join) (wait error) {
	former := c.record(req.Node)
	_, asked := c.leases.Restarting(&former, req.Start, c.cfg.Clock())

	err := c.enact(ctx, func(t *ownership.Table) (cmds []ownership.Command) {
		for _, owner := range succession.MirroredOwners(t, req.Node, c.absences.of(&former).checkpointed) {
			switch known := c.evidenceOf(&owner); {
			case c.leases.RenewedSince(&owner, asked) && !known.Withdrawn:
			case c.rejoins(&owner):
				cmds = append(cmds, succession.Suspension(&owner, succession.Aborts(t, owner.Node, &known))...)
			default:
				wait = fmt.Errorf("checking whether %s, whose shards this node mirrored, is running: %w", owner.Name, segue.ErrRetry)
			}
		}

		return cmds
	})

	return cmp.Or(err, wait)
}

// awaitLearners delays the Join of a restarted owner, which would abort its pairings, until each of their targets has
// had the time to commit; see [succession.Learners]. It waits for at most one lease, and runs on the leader.
func (c *Cluster) awaitLearners(req *ownership.Join) (wait error) {
	former := c.record(req.Node)

	_, asked := c.leases.Restarting(&former, req.Start, c.cfg.Clock())
	if former.Fenced || former.Storage != ownership.StorageLocal || time.Duration(c.cfg.Clock()-asked) > c.cfg.Lease {
		return nil
	}

	c.machine.View(func(t *ownership.Table) {
		for _, target := range succession.Learners(t, req.Node) {
			if !c.leases.RenewedSince(&target, asked+int64(lease.RenewEvery)) && !c.rejoins(&target) {
				wait = fmt.Errorf("checking whether %s has a newer copy of this node's shards: %w", target.Name, segue.ErrRetry)
			}
		}
	})

	return wait
}

// MirroredBy returns the former incarnation of this node that was still a shard's mirror when the given owner
// stopped serving, and so has all its acknowledged writes, or 0. While that owner is live, the answer includes a
// mirror whose proof is pending, so that it keeps its copy. It may be called within [Cluster.Table].
func (c *Cluster) MirroredBy(shard segue.ShardID, owner segue.Incarnation) segue.Incarnation {
	if former := c.machine.FormerMirror(shard); former.Node == c.id && former.OwnerInc == owner {
		return former.Inc
	}

	return 0
}

// firstOwners returns the hosts that may receive the shards of a new cluster. They have its [firstStorage], because
// other hosts would start stored processes empty. They also hold a lease, so their profiles are known: a shared store
// must be verified as this cluster's, and no host may lack the store that it needs.
func (c *Cluster) firstOwners(t *ownership.Table) []segue.NodeID {
	storage := firstStorage(t)

	hosts := placement.Eligible(t, func(m *ownership.Member) bool { return m.Storage == storage })
	if storage == ownership.StorageNone {
		hosts = placement.Hosts(t, placement.Any)
	}

	return slices.DeleteFunc(hosts, func(id segue.NodeID) bool {
		m := t.Members[id]
		if !c.leases.Leased(&m, c.cfg.Clock()) {
			return true
		}

		p := c.profiles.of(&m).Profile // t.Profiles may predate the lease

		return p.Unverified && (storage == ownership.StorageShared || p.StorageFault != "")
	})
}

// firstStorage returns the type of store on which a new cluster begins: shared if any host has one, or if a former host
// has found processes in one, and otherwise embedded if any host has one.
func firstStorage(t *ownership.Table) ownership.Storage {
	if origin := notes.StoreOrigin.Read(t); origin.Found && !origin.Value.Empty && notes.StoreAdopter.Read(t).Found {
		return ownership.StorageShared
	}

	for _, storage := range [...]ownership.Storage{ownership.StorageShared, ownership.StorageLocal} {
		if len(placement.Eligible(t, func(m *ownership.Member) bool { return m.Storage == storage })) > 0 {
			return storage
		}
	}

	return ownership.StorageNone
}

// sharedStoreJoins reports whether gossip shows a node that is about to bring the first shared store to the cluster.
func (c *Cluster) sharedStoreJoins(t *ownership.Table) bool {
	return firstStorage(t) != ownership.StorageShared && slices.ContainsFunc(c.gossip.Members(), func(m gossip.Member) bool {
		return m.Status.Live() && ownership.StorageOf(m.Start) == ownership.StorageShared && t.Members[m.Node].Start != m.Start
	})
}
