package cluster

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/segue-cluster/segue/cluster/ownership"
	"github.com/segue-cluster/segue/internal/clock"
)

const (
	regainTimeout = 15 * time.Second // covers an election, twinWait and one lease
	regainEvery   = 20 * time.Millisecond
)

var errNotRejoined = errors.New("the node was stopped before it could rejoin the cluster")

// A joinRequest settles the race between a new node's request to join and its stop: the first wins.
type joinRequest struct {
	once sync.Once
	sent bool
}

// send reports whether the request may be sent.
func (r *joinRequest) send() bool {
	r.once.Do(func() { r.sent = true })

	return r.sent
}

// withdraw prevents the request, and reports false if the leader may already have it.
func (r *joinRequest) withdraw() bool {
	r.once.Do(func() {})

	return !r.sent
}

// regain lets a node that is stopped during a join or restart finish it first: only a member can
// leave or pass its vote on, and a draining one is not given its former shards. It uses at most
// half of the time that ctx leaves, and fails if a member has not rejoined by then.
func (c *Cluster) regain(ctx context.Context) error {
	timeout := regainTimeout
	if deadline, ok := ctx.Deadline(); ok {
		timeout = min(timeout, time.Until(deadline)/2)
	}

	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()

	for led := time.Now(); c.restarting(); {
		if _, err := c.findLeader(ctx); err == nil {
			led = time.Now()
		}

		if time.Since(led) > leaderlessAfter || !clock.Pause(ctx, regainEvery) {
			break
		}
	}

	member := false
	c.viewLatest(func(t *ownership.Table) { _, member = t.Members[c.id] })

	if member && !c.Joined() {
		return errNotRejoined
	}

	return nil
}

// restarting reports whether this node has not joined although it has a log or has asked to, or has
// shards that a former incarnation still owns. After false, a new node no longer joins.
func (c *Cluster) restarting() (restarting bool) {
	inc := c.Inc()
	if inc == 0 {
		return c.raft.HasState() || !c.joinRequest.withdraw()
	}

	c.machine.View(func(t *ownership.Table) {
		for _, s := range t.All() {
			restarting = restarting || (s.Owner == c.id && s.OwnerInc != inc)
		}
	})

	return restarting
}

// viewLatest calls f with the table, or with that of the data directory until the log is replayed.
func (c *Cluster) viewLatest(f func(t *ownership.Table)) {
	c.machine.View(func(t *ownership.Table) {
		if t.Index < c.remembered.Index {
			t = c.remembered
		}

		f(t)
	})
}

// Indispensable reports whether any incarnation of this node owns a shard that was ever used and
// has no mirror. Before the node has joined its table may be stale, so every shard counts.
func (c *Cluster) Indispensable() (is bool) {
	c.viewLatest(func(t *ownership.Table) {
		for id, s := range t.All() {
			dispensable := c.Joined() && (s.Mirror.Session != 0 || c.machine.Usage(id).Unused)
			is = is || (s.Owner == c.id && !dispensable)
		}
	})

	return is
}
