package cluster

import (
	"cmp"
	"context"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/cluster/internal/request"
	"github.com/segue-cluster/segue/internal/base/clock"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
)

const (
	leaseEvery = 50 * time.Millisecond // longest interval between retries of a failed renewal
	grantEvery = 50 * time.Millisecond // window in which renewals share one confirmation of leadership
)

// holdLease gets a lease as soon as this node is a member, and renews it until
// ctx is done.
func (c *Cluster) holdLease(ctx context.Context) {
	if !c.awaitJoin(ctx) {
		return
	}

	retry := clock.Backoff{Min: urgentPause, Max: leaseEvery}

	for {
		changed := c.raft.LeaderChanged()

		wait := c.holder.Interval()

		if c.lapses(ctx) {
			wait -= c.explainLapse(ctx, wait)
		} else if !c.renew(ctx) || !c.Leased() {
			wait = retry.Next() // retry soon: a new leader gives shards only to nodes that have renewed with it
		}

		select {
		case <-time.After(wait):
		case <-c.wakeLease:
		case <-changed:
			retry.Reset()
		case <-ctx.Done():
			return
		}
	}
}

// awaitJoin reports whether this node has joined before ctx is done. The leader counts silence from the Join, which this
// node must still write to its disk. If that is slow, awaitJoin tells the leader that the node is running.
func (c *Cluster) awaitJoin(ctx context.Context) bool {
	for {
		select {
		case <-c.entered:
			return true
		case <-ctx.Done():
			return false
		case <-time.After(c.holder.Interval()):
		}

		if leader, led := c.raft.Leader(); led && c.disks.own() >= slowWrite {
			ask, cancel := context.WithTimeout(ctx, askTimeout)
			_ = request.OpJoining.Tell(ask, c, leader, &request.NodeBody{Node: c.id, Start: c.start}) // at worst, the node is suspended and resumed

			cancel()
		}
	}
}

// renew requests a lease, and reports whether the leader granted one that this node may already use.
func (c *Cluster) renew(ctx context.Context) bool {
	inc := c.Inc()
	changed := c.raft.LeaderChanged()
	leader, ok := c.grantor()

	if inc == 0 || !ok {
		return false
	}

	grant := receivedGrant{leader: leader}
	c.machine.View(func(t *ownership.Table) { grant.index = t.Index })

	body := c.renewal(ctx)

	// The lease counts from before the request, so it ends here before it ends on the leader.
	sent := c.cfg.Clock()

	ctx, cancel := context.WithTimeout(ctx, c.cfg.Lease/2)
	defer cancel()

	// A request to a former leader may hang, even a local one if the disk stalls.
	go func() {
		select {
		case <-changed:
			cancel()
		case <-ctx.Done():
		}
	}()

	err := c.reportProfile(ctx, leader)
	if err == nil {
		grant.GrantBody, err = request.OpRenew.Ask(ctx, c, leader, body)
	}

	if err != nil {
		if !c.removed(err) {
			c.cfg.Logger.DebugContext(ctx, "failed to renew the lease", "err", err)
		}

		return false
	}

	c.lastGrant.Store(&grant)

	if leader != c.id {
		c.disks.slowest.Store(grant.SlowestWrite)
		c.cfg.Time.Observe(leader, grant.Time, sent)
		c.cfg.Time.Follow(grant.Time, sent)
	}

	if c.delivered.Load() < grant.After {
		return false // the data plane does not know yet which shards this node lost while suspended
	}

	fenceAfter := cmp.Or(time.Duration(grant.FenceAfter)*time.Millisecond, c.cfg.FenceAfter)
	if c.cfg.Storage == ownership.StorageShared { // may be fenced as soon as its lease expires; see [succession.FencesEarly]
		fenceAfter = min(fenceAfter, c.cfg.Lease)
	}

	acquired := c.holder.Extend(sent, fenceAfter, c.cfg.Clock())
	if acquired {
		c.cfg.Leased()
	}

	return true
}

// grantor returns the node to ask for a lease. A demoted voter hears no leader until it is added to Raft's configuration
// again. On slow disks that outlasts its lease, so it keeps asking the last one.
func (c *Cluster) grantor() (leader segue.NodeID, known bool) {
	leader, known = c.raft.Leader()
	if last := c.lastGrant.Load(); !known && last != nil && c.DiskAllowance() > 0 {
		return last.leader, !last.leader.IsZero()
	}

	return leader, known
}

// renewal returns this node's request for a lease, with its report on its shards.
func (c *Cluster) renewal(ctx context.Context) *request.RenewBody {
	body := &request.RenewBody{Node: c.id, Inc: c.Inc()}

	for shard, n := range c.cfg.Counts() {
		body.Counts = append(body.Counts, request.CountBody{Shard: shard, Processes: n})
	}

	if c.cfg.Kept != nil {
		body.KeptInc, body.Kept = c.cfg.Kept(ctx)
	}

	if c.cfg.Mirrored != nil {
		body.Mirrored = c.cfg.Mirrored()
	}

	return body
}
