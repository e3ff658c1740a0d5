package liveness

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/cluster/internal/fsm"
	"github.com/segue-cluster/segue/cluster/internal/lease"
	"github.com/segue-cluster/segue/cluster/internal/local"
	"github.com/segue-cluster/segue/cluster/internal/request"
	"github.com/segue-cluster/segue/internal/base/clock"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
)

// Leases answers renewals on the leader: it confirms the leadership, asks the Grantor and stores the report.
type Leases struct {
	*lease.Grantor

	Reports reports
	elected atomic.Int64 // when this node last became the leader
	Now     clock.Clock
	confirm func(ctx context.Context) error  // see [Subsystem.confirm]
	view    func(f func(t *ownership.Table)) // calls f with the table locked

	Inherited atomic.Bool // this run had a lease before its election, so other members may have one too

	mu      sync.Mutex // guards the field below
	waiting []chan error
}

func newLeases(
	cfg *local.Config, confirm func(context.Context) error, view func(func(*ownership.Table)), usage func(segue.ShardID) fsm.Usage,
) *Leases {
	return &Leases{Grantor: lease.NewGrantor(cfg.Lease), Reports: reports{usage: usage}, Now: cfg.Clock, confirm: confirm, view: view}
}

// lead begins a leadership. The argument is the former leader's last grant, or nil.
func (l *Leases) lead(last *local.Grant) {
	l.Reports.reset(last)
	l.Inherited.Store(last != nil)
	l.elected.Store(l.Now())
	l.Lead(l.Now())
}

// justElected reports whether members may still be making their first renewals with this leader.
func (l *Leases) justElected() bool {
	return time.Duration(l.Now()-l.elected.Load()) < lease.RenewEvery
}

// ForgetLeavers drops the leases and reports of former members.
func (l *Leases) ForgetLeavers(t *ownership.Table) {
	l.Forget(t)
	l.Reports.forget(t)
}

// renew grants a lease, which the node may use once its own log has reached the returned index. It first waits for
// a fresh confirmation that this node leads and has applied every fence of former leaders.
func (l *Leases) renew(ctx context.Context, from segue.NodeID, b *request.RenewBody) (after uint64, err error) {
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

func (l *Leases) grantTo(t *ownership.Table, b *request.RenewBody) (after uint64, err error) {
	if !t.Live(b.Node, b.Inc) {
		return 0, fmt.Errorf("node %s, incarnation %d: %w", b.Node, b.Inc, segue.ErrFenced)
	}

	m := t.Members[b.Node]
	if err := l.Reports.record(t, b, func() error { return l.Grant(&m, l.Now()) }); err != nil {
		return 0, err
	}

	return m.Resumed, nil
}

// wait waits for a confirmation of leadership, which concurrent callers share.
func (l *Leases) wait(ctx context.Context) error {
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
func (l *Leases) confirmBatch(ctx context.Context) {
	window := GrantEvery
	if l.justElected() {
		window = local.UrgentPause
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

// serveJoining handles [request.OpJoining] on the leader. A node whose disk is far slower than all others is suspended nonetheless,
// so that no shard or mirror waits for it.
func (s *Subsystem) serveJoining(_ context.Context, from segue.NodeID, b *request.NodeBody) error {
	patience := s.cfg.Lease + joinCommits*local.AllowanceFor(s.local.Disks.SlowestBesides(from))

	s.local.Machine.View(func(t *ownership.Table) {
		if m := t.Members[from]; m.Start == b.Start {
			s.Leases.Hear(&m, patience, s.cfg.Clock())
		}
	})

	return nil
}

// grantFor handles [request.OpRenew] on the leader. A voter also receives the process counts, which it needs
// if it becomes the leader.
func (s *Subsystem) grantFor(ctx context.Context, to segue.NodeID, b *request.RenewBody) (*request.GrantBody, error) {
	if s.Absences.Of(new(s.local.Member(to))).Displaced {
		if err := s.ConfirmTable(ctx); err != nil {
			return nil, err
		}
	}

	after, err := s.Leases.renew(ctx, to, b)
	if err != nil {
		return nil, err
	}

	if s.Leases.justElected() {
		local.Wake(s.Changed) // takeovers and new mirrors wait for the first reports
	}

	g := &request.GrantBody{After: after, FenceAfter: s.cfg.FenceAfter.Milliseconds(), Time: s.cfg.Time.Read()}
	g.Restricted = s.restrictedMembers()
	g.SlowestWrite, g.Yield = s.local.Disks.Slowest.Load(), s.yieldOf(to, b.Counts)
	s.local.Machine.View(func(t *ownership.Table) { g.Parked = s.Profiles.parked(t) })

	if s.local.Votes(to) {
		g.Shards = s.Leases.Reports.countsNow()
	}

	if !s.local.Raft.Configured(to) {
		s.local.Machine.View(func(t *ownership.Table) { g.Applied = t.Index })
	}

	return g, nil
}
