package joinleave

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
func (s *Subsystem) regain(ctx context.Context) error {
	timeout := regainTimeout + local.FenceCommits*s.local.DiskAllowance()
	if deadline, ok := ctx.Deadline(); ok {
		timeout = min(timeout, time.Until(deadline)/2)
	}

	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()

	for led := time.Now(); s.restarting(); {
		if _, err := s.local.FindLeader(ctx); err == nil {
			led = time.Now()
		}

		if time.Since(led) > s.local.ElectionLimit() || !clock.Pause(ctx, regainEvery) {
			break
		}
	}

	member := false
	s.viewLatest(func(t *ownership.Table) { _, member = t.Members[s.local.ID] })

	if member && !s.local.Joined() {
		return errNotRejoined
	}

	return nil
}

// restarting reports whether a join or restart is unfinished: this node has a log or has asked to join but has not
// joined, or the table still lists shards under one of its former incarnations. A former mirror also waits while the owner's
// node runs, because its own copy may prove the better one. If a new node has not asked to join yet,
// restarting prevents that request for good and returns false.
func (s *Subsystem) restarting() (restarting bool) {
	inc := s.local.Inc()
	if inc == 0 {
		return s.local.Raft.HasState() || !s.joiner.request.withdraw()
	}

	running := map[segue.NodeID]bool{}
	for _, g := range s.local.Gossip.Members() {
		running[g.Node] = running[g.Node] || g.Status.Live()
	}

	s.local.Machine.View(func(t *ownership.Table) {
		for id, row := range t.All() {
			former := row.Owner == s.local.ID && row.OwnerInc != inc
			restarting = restarting || former || (t.FormerMirrorOf(id) == s.local.ID && running[row.Owner])
		}
	})

	return restarting
}

// viewLatest calls f with the table, or with that of the data directory until the log is replayed.
func (s *Subsystem) viewLatest(f func(t *ownership.Table)) {
	s.local.Machine.View(func(t *ownership.Table) {
		if t.Index < s.local.Remembered.Index {
			t = s.local.Remembered
		}

		f(t)
	})
}

// Indispensable reports whether any incarnation of this node owns a shard that was ever used and has no mirror.
// Before the node has joined, its table may be stale, so owning any shard is enough.
func (s *Subsystem) Indispensable() (is bool) {
	s.viewLatest(func(t *ownership.Table) {
		for id, row := range t.All() {
			dispensable := s.local.Joined() && (row.Mirror.Session != 0 || s.local.Machine.Usage(id).Unused)
			is = is || (row.Owner == s.local.ID && !dispensable)
		}
	})

	return is
}
