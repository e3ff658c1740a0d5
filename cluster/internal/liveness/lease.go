package liveness

import (
	"cmp"
	"context"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/cluster/internal/local"
	"github.com/segue-cluster/segue/cluster/internal/request"
	"github.com/segue-cluster/segue/internal/base/clock"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
)

// The intervals of lease renewals.
const (
	leaseEvery = 50 * time.Millisecond // longest interval between retries of a failed renewal
	GrantEvery = 50 * time.Millisecond // window in which renewals share one confirmation of leadership
)

// holdLease gets a lease as soon as this node is a member, and renews it until
// ctx is done.
func (s *Subsystem) holdLease(ctx context.Context) {
	if !s.awaitJoin(ctx) {
		return
	}

	retry := clock.Backoff{Min: local.UrgentPause, Max: leaseEvery}

	for {
		changed := s.local.Raft.LeaderChanged()

		wait := s.local.Holder.Interval()

		if s.lapses(ctx) {
			wait -= s.explainLapse(ctx, wait)
		} else if !s.renew(ctx) || !s.local.Leased() {
			wait = retry.Next() // retry soon: a new leader gives shards only to nodes that have renewed with it
		}

		select {
		case <-time.After(wait):
		case <-s.local.RenewEarly:
		case <-changed:
			retry.Reset()
		case <-ctx.Done():
			return
		}
	}
}

// awaitJoin reports whether this node has joined before ctx is done. The leader counts silence from the Join, which this
// node must still write to its disk. If that is slow, awaitJoin tells the leader that the node is running.
func (s *Subsystem) awaitJoin(ctx context.Context) bool {
	for {
		select {
		case <-s.local.Entered:
			return true
		case <-ctx.Done():
			return false
		case <-time.After(s.local.Holder.Interval()):
		}

		if leader, led := s.local.Raft.Leader(); led && s.local.Disks.Own() >= local.SlowWrite {
			ask, cancel := context.WithTimeout(ctx, local.AskTimeout)
			self := &request.NodeBody{Node: s.local.ID, Start: s.local.Start}
			_ = request.OpJoining.Tell(ask, s.local, leader, self) // at worst, the node is suspended and resumed

			cancel()
		}
	}
}

// renew requests a lease, and reports whether the leader granted one that this node may already use.
func (s *Subsystem) renew(ctx context.Context) bool {
	inc := s.local.Inc()
	changed := s.local.Raft.LeaderChanged()
	leader, ok := s.grantor()

	if inc == 0 || !ok {
		return false
	}

	grant := local.Grant{Leader: leader}
	s.local.Machine.View(func(t *ownership.Table) { grant.Index = t.Index })

	body := s.Renewal(ctx)

	// The lease counts from before the request, so it ends here before it ends on the leader.
	sent := s.cfg.Clock()

	ctx, cancel := context.WithTimeout(ctx, s.cfg.Lease/2)
	defer cancel()

	// A request to a former leader may hang, even a local one if the disk stalls.
	go func() {
		select {
		case <-changed:
			cancel()
		case <-ctx.Done():
		}
	}()

	err := s.reportProfile(ctx, leader)
	if err == nil {
		grant.GrantBody, err = request.OpRenew.Ask(ctx, s.local, leader, body)
	}

	if err != nil {
		if !s.removed(err) {
			s.cfg.Logger.DebugContext(ctx, "failed to renew the lease", "err", err)
		}

		return false
	}

	s.local.LastGrant.Store(&grant)

	if leader != s.local.ID {
		s.local.Disks.Slowest.Store(grant.SlowestWrite)
		s.cfg.Time.Observe(leader, grant.Time, sent)
		s.cfg.Time.Follow(grant.Time, sent)
	}

	if s.local.Delivered.Load() < grant.After {
		return false // the data plane does not know yet which shards this node lost while suspended
	}

	fenceAfter := cmp.Or(time.Duration(grant.FenceAfter)*time.Millisecond, s.cfg.FenceAfter)
	if s.cfg.Storage == ownership.StorageShared { // may be fenced as soon as its lease expires; see [succession.FencesEarly]
		fenceAfter = min(fenceAfter, s.cfg.Lease)
	}

	acquired := s.local.Holder.Extend(sent, fenceAfter, s.cfg.Clock())
	if acquired {
		s.cfg.Leased()
	}

	return true
}

// grantor returns the node to ask for a lease. A demoted voter hears no leader until it is added to Raft's configuration
// again. On slow disks that outlasts its lease, so it keeps asking the last one.
func (s *Subsystem) grantor() (leader segue.NodeID, known bool) {
	leader, known = s.local.Raft.Leader()
	if last := s.local.LastGrant.Load(); !known && last != nil && s.local.DiskAllowance() > 0 {
		return last.Leader, !last.Leader.IsZero()
	}

	return leader, known
}

// Renewal returns this node's request for a lease, with its report on its shards.
func (s *Subsystem) Renewal(ctx context.Context) *request.RenewBody {
	body := &request.RenewBody{Node: s.local.ID, Inc: s.local.Inc()}

	for shard, n := range s.cfg.Counts() {
		body.Counts = append(body.Counts, request.CountBody{Shard: shard, Processes: n})
	}

	if s.cfg.Kept != nil {
		body.KeptInc, body.Kept = s.cfg.Kept(ctx)
	}

	if s.cfg.Mirrored != nil {
		body.Mirrored = s.cfg.Mirrored()
	}

	return body
}
