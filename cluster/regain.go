package cluster

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/cluster/internal/local"
	"github.com/segue-cluster/segue/internal/base/clock"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
)

const (
	regainTimeout = 15 * time.Second // covers an election, the leader's delay of a rejoin (twinWait) and one lease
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

// regain waits for a join or restart that is in progress when the node is told to stop. The node must join first,
// because only a member can leave or pass its vote on. It must also get its former shards back first, because the
// leader gives none to a draining node. The wait uses at most half of the time until ctx's deadline, and fails if
// the table lists this node but it has not rejoined by then.
func (c *Cluster) regain(ctx context.Context) error {
	timeout := regainTimeout + local.FenceCommits*c.local.DiskAllowance()
	if deadline, ok := ctx.Deadline(); ok {
		timeout = min(timeout, time.Until(deadline)/2)
	}

	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()

	for led := time.Now(); c.restarting(); {
		if _, err := c.local.FindLeader(ctx); err == nil {
			led = time.Now()
		}

		if time.Since(led) > c.local.ElectionLimit() || !clock.Pause(ctx, regainEvery) {
			break
		}
	}

	member := false
	c.viewLatest(func(t *ownership.Table) { _, member = t.Members[c.local.ID] })

	if member && !c.local.Joined() {
		return errNotRejoined
	}

	return nil
}

// restarting reports whether a join or restart is unfinished: this node has a log or has asked to join but has not
// joined, or the table still lists shards under one of its former incarnations. A former mirror also waits while the owner's
// node runs, because its own copy may prove the better one. If a new node has not asked to join yet,
// restarting prevents that request for good and returns false.
func (c *Cluster) restarting() (restarting bool) {
	inc := c.local.Inc()
	if inc == 0 {
		return c.local.Raft.HasState() || !c.joiner.request.withdraw()
	}

	running := map[segue.NodeID]bool{}
	for _, g := range c.local.Gossip.Members() {
		running[g.Node] = running[g.Node] || g.Status.Live()
	}

	c.local.Machine.View(func(t *ownership.Table) {
		for id, s := range t.All() {
			restarting = restarting || (s.Owner == c.local.ID && s.OwnerInc != inc) || (t.FormerMirrorOf(id) == c.local.ID && running[s.Owner])
		}
	})

	return restarting
}

// viewLatest calls f with the table, or with that of the data directory until the log is replayed.
func (c *Cluster) viewLatest(f func(t *ownership.Table)) {
	c.local.Machine.View(func(t *ownership.Table) {
		if t.Index < c.local.Remembered.Index {
			t = c.local.Remembered
		}

		f(t)
	})
}

// Indispensable reports whether any incarnation of this node owns a shard that was ever used and has no mirror.
// Before the node has joined, its table may be stale, so owning any shard is enough.
func (c *Cluster) Indispensable() (is bool) {
	c.viewLatest(func(t *ownership.Table) {
		for id, s := range t.All() {
			dispensable := c.local.Joined() && (s.Mirror.Session != 0 || c.local.Machine.Usage(id).Unused)
			is = is || (s.Owner == c.local.ID && !dispensable)
		}
	})

	return is
}
