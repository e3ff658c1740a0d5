package cluster

import (
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/cluster/internal/precedence"
	"github.com/segue-cluster/segue/cluster/internal/request"
	"github.com/segue-cluster/segue/internal/cluster/gossip"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/shard/notes"
	"github.com/segue-cluster/segue/internal/wire"
)

// foreignRemedy tells an operator what to do about a second cluster.
const foreignRemedy = "clusters never merge: stop the nodes of the unwanted one (the one that refuses calls, if either does), " +
	"and restart them with other data directories, with --join and without --expect; keep their directories, which may hold state"

// Yielding returns why this node must refuse calls in favor of a second cluster, or nil.
func (c *Cluster) Yielding() error {
	if v := c.yielder.verdict.Load(); v != nil {
		return v.why
	}

	return nil
}

// A yielder connects a [precedence.Tracker] to gossip and the table.
type yielder struct {
	c       *Cluster
	tracker *precedence.Tracker
	stored  int64 // the result of [yielder.usedSince] that an earlier run stored

	mu      sync.Mutex                   // orders the observations and verdicts
	verdict atomic.Pointer[yieldVerdict] // nil while the cluster serves
}

type yieldVerdict struct {
	why error
	// proven is set if this node itself has established that the cluster must yield. Only then does it set
	// [gossip.FlagYielding], or two members would keep each other yielding.
	proven bool
}

func (y *yielder) now() time.Duration { return time.Duration(y.c.cfg.Clock()) }

// usedSince returns when the cluster was first known to be in use, by this node's system clock, or 0.
func (y *yielder) usedSince() int64 {
	y.observe()

	claim, _ := y.tracker.Claim(y.now())
	if claim.UsedFor == 0 {
		return 0
	}

	return y.c.cfg.Time.Read().Wall - int64(claim.UsedFor)
}

// resume restores how long the cluster has been in use, from the time that an earlier run stored. It uses the system
// clock, because no other clock covers the downtime.
func (y *yielder) resume() {
	if id, _ := y.c.identityOfCluster(); y.stored != 0 {
		y.tracker.Resume(y.now(), precedence.ID(id[:]), time.Duration(y.c.cfg.Time.Read().Wall-y.stored))
	}
}

// observe passes the table's state to the tracker. Until the node has joined, its table may be outdated.
func (y *yielder) observe() {
	y.mu.Lock()
	defer y.mu.Unlock()

	if y.c.Joined() {
		y.c.machine.View(func(t *ownership.Table) { y.tracker.Observe(y.now(), precedence.ID(t.ID[:]), y.contents(t)) })
	}
}

func (y *yielder) contents(t *ownership.Table) precedence.Contents {
	grant := y.c.lastGrant.Load()
	used := grant != nil && slices.ContainsFunc(grant.Shards, func(n request.CountBody) bool { return n.Processes > 0 })
	unused := true

	for i := 0; i < len(t.Shards) && !used; i++ {
		u := y.c.machine.Usage(segue.ShardID(i))
		used = u.Used
		unused = unused && u.Unused
	}

	return precedence.Contents{FormedEmpty: formedEmpty(t), NeverUsed: unused && !used, Used: used}
}

// formedEmpty reports whether a cluster is known to have begun without a former cluster's state.
func formedEmpty(t *ownership.Table) bool {
	if t.Generation > 1 {
		return false
	}

	if origin := notes.StoreOrigin.Read(t); origin.Found {
		return origin.Value.Empty
	}

	for _, m := range t.Members {
		if m.Storage == ownership.StorageShared {
			return false
		}
	}

	return true
}

// claim returns this node's encoded [precedence.Claim] for gossip, or nil if it has none.
func (y *yielder) claim() []byte {
	y.observe()

	claim, ok := y.tracker.Claim(y.now())
	if !ok {
		return nil
	}

	b, err := wire.Marshal(&claim)
	if err != nil {
		y.c.cfg.Logger.Warn("failed to encode the cluster's age for gossip", "err", err)
	}

	return b
}

// hear records a peer's [precedence.Claim] from gossip.
func (y *yielder) hear(b []byte) {
	var claim precedence.Claim
	if err := wire.UnmarshalOpen(b, &claim, request.Limits()); err != nil {
		y.c.cfg.Logger.Warn("failed to decode the cluster's age from gossip", "err", err)

		return
	}

	y.observe()
	y.tracker.Hear(y.now(), &claim)
	y.decide()
}

// decide determines whether this cluster must refuse calls in favor of a second one, and stores the verdict.
func (y *yielder) decide() {
	const refusal = "this cluster formed empty, and refuses calls because a second cluster has the same name and cookie"

	y.mu.Lock()
	defer y.mu.Unlock()

	for _, f := range y.c.gossip.ForeignClusters() {
		if y.tracker.Yields(y.now(), f.ID) {
			y.verdict.Store(&yieldVerdict{proven: true, why: fmt.Errorf("%s: that of %s; save any writes with segue backup, then restart "+
				"this cluster's nodes with --join %s, with empty data directories and without --expect; "+
				"to keep this cluster instead, stop the other", refusal, f.Member, f.Addr)})

			return
		}
	}

	for _, m := range y.c.gossip.Members() {
		if y.c.Joined() && inCluster(m) && m.Meta.Flags.Has(gossip.FlagYielding) {
			y.verdict.Store(&yieldVerdict{why: fmt.Errorf("%s: the status and log of %s give the remedy", refusal, m.Name)})

			return
		}
	}

	y.verdict.Store(nil)
}
