package cluster

import (
	"context"
	"fmt"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/cluster/internal/succession"
	"github.com/segue-cluster/segue/cluster/ownership"
	"github.com/segue-cluster/segue/internal/clock"
)

// renew grants a lease, which the node may use once its own log has reached the returned index. It first waits for
// a fresh confirmation that this node leads and has applied every fence.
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

	l.mu.Lock()
	defer l.mu.Unlock()

	if l.since == 0 {
		return 0, segue.ErrNoLeader
	}

	m := t.Members[b.Node]
	h := l.of(&m)

	if h.over || m.Suspended {
		h.back = true
		if m.Suspended {
			h.heard, h.open = l.now(), l.listen()
		}

		l.held[b.Node] = h

		return 0, fmt.Errorf("the lease of node %s expired; it must resume first: %w", b.Node, segue.ErrRetry)
	}

	h.heard = l.now()
	h.open = l.listen()
	h.runs = true
	l.kept[b.Node] = keptBy{by: b.Inc, offer: succession.Offer{Inc: b.KeptInc, Shards: b.Kept}}

	for _, c := range b.Counts {
		if s := t.At(c.Shard); s == nil || s.Owner != b.Node {
			continue // the sender does not know yet that the shard has another owner
		}

		l.counts[c.Shard] = count{c.Processes, h.index, b.Inc}
		l.mirrors[c.Shard] = false
	}

	h.index = t.Index
	l.held[b.Node] = h

	for _, shard := range b.Mirrored {
		l.mirrors[shard] = true
	}

	return m.Resumed, nil
}

// wait waits for a confirmation of leadership, which concurrent callers share.
func (l *leases) wait(ctx context.Context) error {
	done := make(chan error, 1)

	l.mu.Lock()

	if l.since == 0 {
		l.mu.Unlock()

		return segue.ErrNoLeader
	}

	l.waiting = append(l.waiting, done)
	first := !l.granter
	l.granter = true
	l.mu.Unlock()

	if first {
		l.grant(ctx)
	}

	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return fmt.Errorf("lease: %w", context.Cause(ctx))
	}
}

// grant collects waiters for grantEvery, and then confirms leadership once for all of them.
func (l *leases) grant(ctx context.Context) {
	clock.Pause(ctx, grantEvery)
	l.mu.Lock()
	batch := l.waiting
	l.waiting, l.granter = nil, false
	l.mu.Unlock()

	err := l.confirm(ctx)
	for _, done := range batch {
		done <- err
	}
}
