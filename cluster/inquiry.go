package cluster

import (
	"context"
	"sync"
	"sync/atomic"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/cluster/internal/lease"
	"github.com/segue-cluster/segue/cluster/ownership"
	"github.com/segue-cluster/segue/internal/base/clock"
)

// inquiries finds out whether a member's silence is its own fault. If the leader's links are to blame, a suspension would give the
// member's shards to their mirrors, of which the leader is one.
type inquiries struct {
	c     *Cluster
	start func(func(context.Context)) // runs a function until the leadership ends

	mu   sync.Mutex                         // guards the field below
	open map[segue.Incarnation]*atomic.Bool // whether the silence is doubted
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

// doubts reports whether the suspension of a member should wait, because no witness has confirmed its fault. It waits for at most one
// lease, and not for the first answer.
func (q *inquiries) doubts(m *ownership.Member) bool {
	if q == nil || !q.late(m) {
		return false
	}

	q.mu.Lock()
	defer q.mu.Unlock()

	if q.open[m.Inc] == nil {
		node, inc := m.Node, m.Inc
		doubted := new(atomic.Bool)
		q.open[inc] = doubted

		q.start(func(ctx context.Context) { q.inquire(ctx, node, inc, doubted) })
	}

	return q.open[m.Inc].Load()
}

func (q *inquiries) late(m *ownership.Member) bool {
	return q.c.leases.Lateness(m, q.c.leases.now()) == lease.Late
}

// inquire asks the witnesses until one confirms the fault, and ends when the member is no longer late.
func (q *inquiries) inquire(ctx context.Context, node segue.NodeID, inc segue.Incarnation, doubted *atomic.Bool) {
	// The cluster does not outlive a sole voter, so nothing is gained by doubting it.
	for convicted := len(voterIDs(q.c.raft)) < 2; ; {
		convicted = convicted || q.c.cfg.Blame(ctx, node, inc) != nil
		doubted.Store(!convicted)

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
