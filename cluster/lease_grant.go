package cluster

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/cluster/internal/fsm"
	"github.com/segue-cluster/segue/cluster/internal/lease"
	"github.com/segue-cluster/segue/cluster/internal/request"
	"github.com/segue-cluster/segue/internal/base/clock"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
)

// leases answers renewals on the leader: it confirms the leadership, asks the Grantor and stores the report.
type leases struct {
	*lease.Grantor

	reports reports
	elected atomic.Int64 // when this node last became the leader
	now     clock.Clock
	confirm func(ctx context.Context) error  // see [Cluster.confirm]
	view    func(f func(t *ownership.Table)) // calls f with the table locked

	inherited atomic.Bool // this run had a lease before its election, so other members may have one too

	mu      sync.Mutex // guards the field below
	waiting []chan error
}

func newLeases(
	cfg *Config, confirm func(context.Context) error, view func(func(*ownership.Table)), usage func(segue.ShardID) fsm.Usage,
) *leases {
	return &leases{Grantor: lease.NewGrantor(cfg.Lease), reports: reports{usage: usage}, now: cfg.Clock, confirm: confirm, view: view}
}

// lead begins a leadership. The argument is the former leader's last grant, or nil.
func (l *leases) lead(last *receivedGrant) {
	l.reports.reset(last)
	l.inherited.Store(last != nil)
	l.elected.Store(l.now())
	l.Lead(l.now())
}

// justElected reports whether members may still be making their first renewals with this leader.
func (l *leases) justElected() bool {
	return time.Duration(l.now()-l.elected.Load()) < lease.RenewEvery
}

// forget drops the leases and reports of former members.
func (l *leases) forget(t *ownership.Table) {
	l.Forget(t)
	l.reports.forget(t)
}

// renew grants a lease, which the node may use once its own log has reached the returned index. It first waits for
// a fresh confirmation that this node leads and has applied every fence of former leaders.
func (l *leases) renew(ctx context.Context, from segue.NodeID, b *request.RenewBody) (after uint64, err error) {
	if b.Node != from {
		return 0, fmt.Errorf("node %s tried to renew the lease of node %s: %w", from, b.Node, segue.ErrBadRequest)
	}

	if err := l.wait(ctx); err != nil {
		return 0, err
	}

	// The table stays locked until the lease is recorded, so that the node cannot be suspended or fenced between
	// the check and the grant.
	l.view(func(t *ownership.Table) { after, err = l.grantTo(t, b) })

	return after, err
}

func (l *leases) grantTo(t *ownership.Table, b *request.RenewBody) (after uint64, err error) {
	if !t.Live(b.Node, b.Inc) {
		return 0, fmt.Errorf("node %s, incarnation %d: %w", b.Node, b.Inc, segue.ErrFenced)
	}

	m := t.Members[b.Node]
	if err := l.reports.record(t, b, func() error { return l.Grant(&m, l.now()) }); err != nil {
		return 0, err
	}

	return m.Resumed, nil
}

// wait waits for a confirmation of leadership, which concurrent callers share.
func (l *leases) wait(ctx context.Context) error {
	if !l.Leading() {
		return segue.ErrNoLeader
	}

	done := make(chan error, 1)

	l.mu.Lock()
	l.waiting = append(l.waiting, done)
	first := len(l.waiting) == 1
	l.mu.Unlock()

	if first {
		l.confirmBatch(ctx)
	}

	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return fmt.Errorf("lease: %w", context.Cause(ctx))
	}
}

// confirmBatch collects waiters for grantEvery, and then confirms leadership once for all of them.
func (l *leases) confirmBatch(ctx context.Context) {
	window := grantEvery
	if l.justElected() {
		window = urgentPause
	}

	clock.Pause(ctx, window)
	l.mu.Lock()
	batch := l.waiting
	l.waiting = nil
	l.mu.Unlock()

	err := l.confirm(ctx)
	for _, done := range batch {
		done <- err
	}
}

// joinCommits is the time that a joining node may take to catch up with the log, in commits.
const joinCommits = 3

// serveJoining handles [request.OpJoining] on the leader. A node whose disk is far slower than all others is suspended nonetheless, so that no
// shard or mirror waits for it.
func (c *Cluster) serveJoining(_ context.Context, from segue.NodeID, b *request.NodeBody) error {
	patience := c.cfg.Lease + joinCommits*allowanceFor(c.disks.slowestBesides(from))

	c.machine.View(func(t *ownership.Table) {
		if m := t.Members[from]; m.Start == b.Start {
			c.leases.Hear(&m, patience, c.cfg.Clock())
		}
	})

	return nil
}

// grantFor handles [request.OpRenew] on the leader. A voter also receives the process counts, which it needs
// if it becomes the leader.
func (c *Cluster) grantFor(ctx context.Context, to segue.NodeID, b *request.RenewBody) (*request.GrantBody, error) {
	if c.absences.of(new(c.record(to))).displaced {
		if err := c.confirmTable(ctx); err != nil {
			return nil, err
		}
	}

	after, err := c.leases.renew(ctx, to, b)
	if err != nil {
		return nil, err
	}

	if c.leases.justElected() {
		wake(c.wakeDuties) // takeovers and new mirrors wait for the first reports
	}

	g := &request.GrantBody{After: after, FenceAfter: c.cfg.FenceAfter.Milliseconds(), Restricted: c.restrictedMembers(), Time: c.cfg.Time.Read()}
	g.SlowestWrite, g.Yield = c.disks.slowest.Load(), c.yieldOf(to, b.Counts)
	c.machine.View(func(t *ownership.Table) { g.Parked = c.profiles.parked(t) })

	if c.votes(to) {
		g.Shards = c.leases.reports.countsNow()
	}

	if !c.raft.Configured(to) {
		c.machine.View(func(t *ownership.Table) { g.Applied = t.Index })
	}

	return g, nil
}
