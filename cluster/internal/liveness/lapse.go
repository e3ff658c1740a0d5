package liveness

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
func (s *Subsystem) Lapsing() bool { return s.lapse.active.Load() }

// lapses reports whether the next renewal is left out.
func (s *Subsystem) lapses(ctx context.Context) bool {
	fenceAfter := s.cfg.FenceAfter
	if grant := s.local.LastGrant.Load(); grant != nil && grant.FenceAfter > 0 {
		fenceAfter = time.Duration(grant.FenceAfter) * time.Millisecond
	}

	longest := fenceAfter - renewMargin
	limit := min(s.cfg.Lease+lapseMargin, longest)

	// A longer FailoverAfter would leave the shards unserved for that long, and a short FenceAfter would end the node.
	wanted := s.cfg.FailoverAfter <= s.cfg.Lease && limit > s.cfg.Lease && !s.local.Stop.Load().Withdrawn() && s.mustYield()

	if leader, known := s.grantor(); known && leader != s.lapse.leader && s.Lapsing() { // it counts from its election
		s.lapse.leader, s.lapse.counted = leader, time.Now()
	}

	switch since := time.Since(s.lapse.counted); {
	case !wanted, s.local.Raft.IsLeader(): // a sick leader transfers its leadership first
		s.lapse.active.Store(false)
		s.lapse.counted = time.Time{}
	case s.Lapsing():
		s.lapse.active.Store(since < limit && time.Since(s.lapse.began) < longest)
	case since >= limit+lapsePause:
		s.lapse.began, s.lapse.counted = time.Now(), time.Now()
		s.lapse.leader, _ = s.grantor()
		s.lapse.active.Store(true)
		s.cfg.Logger.InfoContext(ctx, "letting the lease expire, so that the mirrors take over")
	}

	return s.Lapsing()
}

// explainLapse reports this node's profile without a renewal, and returns how long that took. A new leader that did not know
// why its voters are silent would consider itself partitioned, and pass the leadership back to them.
func (s *Subsystem) explainLapse(ctx context.Context, limit time.Duration) time.Duration {
	began := time.Now()

	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()

	if leader, known := s.grantor(); known {
		if err := s.reportProfile(ctx, leader); err != nil {
			s.cfg.Logger.DebugContext(ctx, "failed to report the profile", "err", err)
		}
	}

	return time.Since(began)
}

// mustYield reports whether a mirror should take over a shard of this node: the node is sick, or its log has stalled before the
// entry that made it the owner.
func (s *Subsystem) mustYield() bool {
	var told request.YieldBody
	if grant := s.local.LastGrant.Load(); grant != nil && !s.local.Member(s.local.ID).Suspended { // then the local table is newer
		told = grant.Yield
	}

	if !s.Profiles.Sick.Load() {
		return told.Unreported && s.local.Disks.Stalled()
	}

	return told.Possible || s.yieldOf(s.local.ID, nil).Possible
}

// yieldOf describes the shards of an owner that has reported some counts.
func (s *Subsystem) yieldOf(owner segue.NodeID, counts []request.CountBody) (y request.YieldBody) {
	listed := make(map[segue.ShardID]bool, len(counts))
	for _, count := range counts {
		listed[count.Shard] = true
	}

	s.local.Machine.View(func(t *ownership.Table) {
		for i := range t.Shards {
			id, row := segue.ShardID(i), &t.Shards[i]
			mirrored := row.Mirror.Session != 0 && t.Serves(row.Mirror.Node, row.Mirror.Inc)

			if row.Owner == owner && (mirrored || s.local.Machine.Switching(id)) {
				y.Possible, y.Unreported = true, y.Unreported || !listed[id]
			}
		}
	})

	return y
}
