package cluster

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/cluster/ownership"
	"github.com/segue-cluster/segue/cluster/placement"
)

// KeptUnknown is the incarnation that [Config].Kept returns while it cannot tell what the node has
// stored. It precedes every member, so leaders of all versions keep the node's shards waiting.
const KeptUnknown segue.Incarnation = 1

// prepareRestart protects the stored shards of a member whose next start asks to join. It runs
// on the leader.
func (c *Cluster) prepareRestart(ctx context.Context, req *ownership.Join) error {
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

// awaitsDisk reports whether the target of a dead source must not inherit a shard, because the
// source's disk has the processes that the target lacks. [Cluster.order] prevents that state, but a
// former leader may have run Segue 0.1.0.
func (w *work) awaitsDisk(t *ownership.Table, at ownership.ShardEpoch) bool {
	s := t.At(at.Shard)

	if owner := t.Members[s.Owner]; owner.Storage() != ownership.StorageLocal || s.Mirror.Session != 0 {
		return false
	}

	if back, wait := w.c.leases.giveBack(t, at); back == nil && !wait {
		return false
	}

	if w.blocked != s.Session.ID {
		w.blocked = s.Session.ID
		w.c.cfg.Logger.Warn("an open handoff keeps a durable shard from returning to its owner; restart the target",
			"shard", at.Shard, "target", t.Members[s.Session.To].Name)
	}

	return true
}

// resume gives the shard of an ended incarnation to a node of the shared store, without a loss.
// It reports whether the shard is stored there; the command is nil while no such node is available.
func (w *work) resume(t *ownership.Table, at ownership.ShardEpoch, load placement.Load) (cmd ownership.Command, stored bool) {
	if w.c.machine.OwnerStorage(t.At(at.Shard)) != ownership.StorageShared {
		return nil, false
	}

	owner := t.Members[t.At(at.Shard).Owner]
	sharing := *t
	sharing.Members = maps.Clone(t.Members)

	for id, m := range sharing.Members {
		m.Hosting = m.Hosting && m.Storage() == ownership.StorageShared
		sharing.Members[id] = m
	}

	to, ok := load.Take(placement.Hosts(&sharing, placement.OfRelease(owner.Release))) // it can read the records
	if !ok {
		if w.awaitsRelease(t, &owner) {
			return nil, true
		}

		to, ok = placement.Successor(&sharing, at.Shard, load)
	}

	if ok && !w.adoptions.pending(t, w.c.leases, at.Shard) {
		return ownership.Reassign{Shard: at, To: to, ToInc: t.Members[to].Inc}, true
	}

	return nil, ok || !w.c.absences.of(&owner).abandoned
}

// awaitsRelease reports whether the shards of a dead owner wait for a node of its release. After an
// outage during a rollout, the older release may be back first and cannot read the newer one's records.
func (w *work) awaitsRelease(t *ownership.Table, owner *ownership.Member) bool {
	ro, active := t.Active()
	if !active || w.c.absences.of(owner).abandoned {
		return false
	}

	newer := ro.To
	if ro.Undoes != 0 {
		newer = ro.From
	}

	return owner.Release == newer && w.sinceFence(owner.Node) < w.c.cfg.FenceAfter
}

// preferStoring returns the hosts that have a store, or all if none does. In a cluster that resumes
// from a shared store, any other node would start its processes empty.
func preferStoring(t *ownership.Table, hosts []segue.NodeID) []segue.NodeID {
	storing := slices.DeleteFunc(slices.Clone(hosts), func(id segue.NodeID) bool {
		return ownership.StorageOf(t.Members[id].Start) == ownership.StorageNone
	})
	if len(storing) == 0 {
		return hosts
	}

	return storing
}
