package cluster

import (
	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/cluster/internal/succession"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
)

// Lineage is what the log shows about where the state of a shard is stored.
type Lineage struct {
	// Storage is the storage mode of the incarnation that owns the shard.
	Storage ownership.Storage
	// Inherited is set if the previous owner used the shared store.
	Inherited bool
	// Outdated is the newest fencing token under which the shard was served without being written to the shared
	// store, or zero. That store's records of the shard are stale and must not be read, unless an owner has since
	// claimed the shard in the store with a higher token.
	Outdated segue.Token
	// HomeFence is set for a quarantined process once the incarnation that quarantined it has ended. That
	// incarnation may still have writes of the process in flight, under its fencing token for the home shard.
	// HomeFence is above that token and below that of every later owner, so the store can use it to reject only
	// those writes.
	HomeFence segue.Token
	// Unused is set if the log shows no process in the shard.
	Unused bool
	// Owners holds the latest former owners, newest first. It ends in zeros if fewer are known.
	Owners [8]segue.Incarnation
	// Holders are incarnations that ended while they had a quarantined process, which has since rejoined the shard.
	// Heir owned the shard at the last such time, and may have ended before it read the process.
	Holders [8]segue.Incarnation
	Heir    segue.Incarnation

	// PartialMirror is the incarnation of a former mirror whose copy lacks a process that has left quarantine, or 0.
	PartialMirror segue.Incarnation
}

// Lineage returns the lineage of a shard. It must not be called within [local.Node.Table].
func (c *Cluster) Lineage(shard segue.ShardID) (l Lineage) {
	c.local.Machine.View(func(t *ownership.Table) {
		past := c.local.Machine.Lineage(shard)
		l.Inherited, l.Outdated = past.Shared, segue.Token{Generation: past.Generation, Epoch: past.Epoch}
		l.Unused = c.local.Machine.Usage(shard).Unused
		copy(l.Owners[:], past.Owners)
		copy(l.Holders[:], past.Holders)
		l.Heir = past.Heir

		if former := c.local.Machine.FormerMirror(shard); former.Partial {
			l.PartialMirror = former.Inc
		}

		if home := past.Home; home != nil && !t.Live(home.Node, home.Inc) {
			l.HomeFence = segue.Token{Generation: home.Generation, Epoch: home.Epoch + 1}
		}

		if s := t.At(shard); s != nil && !s.Owner.IsZero() {
			l.Storage = c.local.Machine.OwnerStorage(s)
		}
	})

	return l
}

// KeptUnknown is the incarnation that [local.Config].Kept returns while it cannot tell what the node has stored. A node
// reports the shards of its oldest incarnation first, and this value is below every real incarnation. The leader
// therefore expects further reports, and does not reassign the node's shards.
const KeptUnknown segue.Incarnation = succession.Unknown

// MirroredBy returns the former incarnation of this node that was still a shard's mirror when the given owner
// stopped serving, and so has all its acknowledged writes, or 0. While that owner is live, the answer includes a
// mirror whose proof is pending, so that it keeps its copy. It may be called within [local.Node.Table].
func (c *Cluster) MirroredBy(shard segue.ShardID, owner segue.Incarnation) segue.Incarnation {
	if former := c.local.Machine.FormerMirror(shard); former.Node == c.local.ID && former.OwnerInc == owner {
		return former.Inc
	}

	return 0
}
