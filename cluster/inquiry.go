package cluster

import (
	"context"
	"sync"
	"sync/atomic"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/cluster/internal/lease"
	"github.com/segue-cluster/segue/internal/base/clock"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
)

// The course of an inquiry, in leases from the time at which the member could be suspended.
const (
	askFrom    = -0.75 // even with the shortest lease, the first answer arrives before the lease expires
	doubtUntil = 1
	// A leader that suspects its own links waits until it has found itself sick and stepped down.
	suspectUntil = 3
)

// inquiries finds out whether a member's silence is its own fault. If the leader's links are to blame, a suspension would give the
// member's shards to their mirrors, of which the leader is one.
type inquiries struct {
	c     *Cluster
	start func(func(context.Context)) // runs a function until the leadership ends

	mu   sync.Mutex                         // guards the field below
	open map[segue.Incarnation]*atomic.Bool // whether the member's fault is confirmed
}

// newInquiries returns nil, which doubts nothing, if the cluster cannot ask witnesses.
func newInquiries(ctx context.Context, c *Cluster, group *sync.WaitGroup) *inquiries {
	if c.cfg.Blame == nil {
		return nil
	}

	return &inquiries{
		c: c, open: map[segue.Incarnation]*atomic.Bool{},
		start: func(f func(context.Context)) { group.Go(func() { f(ctx) }) },
	}
}

// doubts reports whether the suspension of a member should wait, because no witness has confirmed its fault. That includes the time
// before the first answer: a leader that has waited for a commit opens its inquiry late.
func (q *inquiries) doubts(m *ownership.Member) bool {
	if q == nil || !q.late(m) {
		return false
	}

	q.mu.Lock()
	defer q.mu.Unlock()

	if q.open[m.Inc] == nil {
		node, inc := m.Node, m.Inc
		convicted := new(atomic.Bool)
		q.open[inc] = convicted

		q.start(func(ctx context.Context) { q.inquire(ctx, node, inc, convicted) })
	}

	return !q.open[m.Inc].Load()
}

// late reports whether a member has been silent long enough for an inquiry, and not too long for doubt.
func (q *inquiries) late(m *ownership.Member) bool {
	overdue := q.c.leases.Overdue(m, q.c.leases.now())
	if overdue < doubtUntil {
		return overdue >= askFrom
	}

	return overdue < suspectUntil && q.c.cfg.SuspectsOwnLinks != nil && q.c.cfg.SuspectsOwnLinks()
}

// inquire asks the witnesses until one confirms the fault, and ends when the member is no longer late.
func (q *inquiries) inquire(ctx context.Context, node segue.NodeID, inc segue.Incarnation, convicted *atomic.Bool) {
	// The cluster does not outlive a sole voter, so nothing is gained by doubting it.
	convicted.Store(len(voterIDs(q.c.raft)) < 2)

	for {
		convicted.Store(convicted.Load() || q.c.cfg.Blame(ctx, node, inc) != nil)

		if !clock.Pause(ctx, lease.RenewEvery/2) {
			return
		}

		if m := q.c.record(node); m.Inc != inc || !q.late(&m) {
			break
		}
	}

	q.mu.Lock()
	defer q.mu.Unlock()

	delete(q.open, inc)
}
