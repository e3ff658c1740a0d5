package cluster

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/cluster/internal/request"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
)

const (
	lapseMargin = 3 * time.Second  // how long a lapse outlasts the lease, for the takeover to reach the local log
	renewMargin = 4 * time.Second  // for the first renewal after it, over slow links
	lapsePause  = 10 * time.Second // after a lapse that did not end in a takeover
)

// A lapse is a time in which a sick node does not renew its lease, so that the leader suspends it and its mirrors take over. That
// needs no cooperation from the node, whose links or disk may be too slow for a handoff, and works with a leader of any version.
type lapse struct {
	active atomic.Bool

	// Only the goroutine that renews the lease uses the fields below.
	began   time.Time
	leader  segue.NodeID
	counted time.Time // since when that leader counts this node's silence, at the latest
}

// Lapsing reports whether this node is letting its lease expire, so that its mirrors take over.
func (c *Cluster) Lapsing() bool { return c.lapse.active.Load() }

// lapses reports whether the next renewal is left out.
func (c *Cluster) lapses(ctx context.Context) bool {
	fenceAfter := c.cfg.FenceAfter
	if grant := c.lastGrant.Load(); grant != nil && grant.FenceAfter > 0 {
		fenceAfter = time.Duration(grant.FenceAfter) * time.Millisecond
	}

	longest := fenceAfter - renewMargin
	limit := min(c.cfg.Lease+lapseMargin, longest)

	// A longer FailoverAfter would leave the shards unserved for that long, and a short FenceAfter would end the node.
	wanted := c.cfg.FailoverAfter <= c.cfg.Lease && limit > c.cfg.Lease && !c.stop.Load().Withdrawn() && c.mustYield()

	if leader, known := c.grantor(); known && leader != c.lapse.leader && c.Lapsing() { // it counts from its election
		c.lapse.leader, c.lapse.counted = leader, time.Now()
	}

	switch since := time.Since(c.lapse.counted); {
	case !wanted, c.raft.IsLeader(): // a sick leader transfers its leadership first
		c.lapse.active.Store(false)
		c.lapse.counted = time.Time{}
	case c.Lapsing():
		c.lapse.active.Store(since < limit && time.Since(c.lapse.began) < longest)
	case since >= limit+lapsePause:
		c.lapse.began, c.lapse.counted = time.Now(), time.Now()
		c.lapse.leader, _ = c.grantor()
		c.lapse.active.Store(true)
		c.cfg.Logger.InfoContext(ctx, "letting the lease expire, so that the mirrors take over")
	}

	return c.Lapsing()
}

// explainLapse reports this node's profile without a renewal, and returns how long that took. A new leader that did not know
// why its voters are silent would consider itself partitioned, and pass the leadership back to them.
func (c *Cluster) explainLapse(ctx context.Context, limit time.Duration) time.Duration {
	began := time.Now()

	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()

	if leader, known := c.grantor(); known {
		if err := c.reportProfile(ctx, leader); err != nil {
			c.cfg.Logger.DebugContext(ctx, "failed to report the profile", "err", err)
		}
	}

	return time.Since(began)
}

// mustYield reports whether a mirror should take over a shard of this node: the node is sick, or its log has stalled before the
// entry that made it the owner.
func (c *Cluster) mustYield() bool {
	var told request.YieldBody
	if grant := c.lastGrant.Load(); grant != nil && !c.record(c.id).Suspended { // then the local table is newer
		told = grant.Yield
	}

	if !c.profiles.sick.Load() {
		return told.Unreported && c.disks.stalled()
	}

	return told.Possible || c.yieldOf(c.id, nil).Possible
}

// yieldOf describes the shards of an owner that has reported some counts.
func (c *Cluster) yieldOf(owner segue.NodeID, counts []request.CountBody) (y request.YieldBody) {
	listed := make(map[segue.ShardID]bool, len(counts))
	for _, count := range counts {
		listed[count.Shard] = true
	}

	c.machine.View(func(t *ownership.Table) {
		for i := range t.Shards {
			id, s := segue.ShardID(i), &t.Shards[i]
			if s.Owner == owner && ((s.Mirror.Session != 0 && t.Serves(s.Mirror.Node, s.Mirror.Inc)) || c.machine.Switching(id)) {
				y.Possible, y.Unreported = true, y.Unreported || !listed[id]
			}
		}
	})

	return y
}
