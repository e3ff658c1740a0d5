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
func (l *leases) renew(ctx context.Context, from segue.NodeID, b *renewBody) (after uint64, err error) {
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

func (l *leases) grantTo(t *ownership.Table, b *renewBody) (after uint64, err error) {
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
