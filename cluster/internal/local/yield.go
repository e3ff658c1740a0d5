package local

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

// ForeignRemedy tells an operator what to do about a second cluster.
const ForeignRemedy = "clusters never merge: stop the nodes of the unwanted one (the one that refuses calls, if either does), " +
	"and restart them with other data directories, with --join and without --expect; keep their directories, which may hold state"

// Yielding returns why this node must refuse calls in favor of a second cluster, or nil.
func (n *Node) Yielding() error {
	if v := n.Yielder.verdict.Load(); v != nil {
		return v.why
	}

	return nil
}

// A Yielder connects a [precedence.Tracker] to gossip and the table.
type Yielder struct {
	n       *Node
	Tracker *precedence.Tracker
	Stored  int64 // the result of [Yielder.UsedSince] that an earlier run stored

	mu      sync.Mutex                   // orders the observations and verdicts
	verdict atomic.Pointer[yieldVerdict] // nil while the cluster serves
}

type yieldVerdict struct {
	why error
	// proven is set if this node itself has established that the cluster must yield. Only then does it set
	// [gossip.FlagYielding], or two members would keep each other yielding.
	proven bool
}

// Now returns the reading of this node's lease clock.
func (y *Yielder) Now() time.Duration { return time.Duration(y.n.cfg.Clock()) }

// UsedSince returns when the cluster was first known to be in use, by this node's system clock, or 0.
func (y *Yielder) UsedSince() int64 {
	y.Observe()

	claim, _ := y.Tracker.Claim(y.Now())
	if claim.UsedFor == 0 {
		return 0
	}

	return y.n.cfg.Time.Read().Wall - int64(claim.UsedFor)
}

// Resume restores how long the cluster has been in use, from the time that an earlier run stored. It uses the system
// clock, because no other clock covers the downtime.
func (y *Yielder) Resume() {
	if id, _ := y.n.Cluster(); y.Stored != 0 {
		y.Tracker.Resume(y.Now(), precedence.ID(id[:]), time.Duration(y.n.cfg.Time.Read().Wall-y.Stored))
	}
}

// Observe passes the table's state to the tracker. Until the node has joined, its table may be outdated.
func (y *Yielder) Observe() {
	y.mu.Lock()
	defer y.mu.Unlock()

	if y.n.Joined() {
		y.n.Machine.View(func(t *ownership.Table) { y.Tracker.Observe(y.Now(), precedence.ID(t.ID[:]), y.contents(t)) })
	}
}

func (y *Yielder) contents(t *ownership.Table) precedence.Contents {
	grant := y.n.LastGrant.Load()
	used := grant != nil && slices.ContainsFunc(grant.Shards, func(n request.CountBody) bool { return n.Processes > 0 })
	unused := true

	for i := 0; i < len(t.Shards) && !used; i++ {
		u := y.n.Machine.Usage(segue.ShardID(i))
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
func (y *Yielder) claim() []byte {
	y.Observe()

	claim, ok := y.Tracker.Claim(y.Now())
	if !ok {
		return nil
	}

	b, err := wire.Marshal(&claim)
	if err != nil {
		y.n.cfg.Logger.Warn("failed to encode the cluster's age for gossip", "err", err)
	}

	return b
}

// hear records a peer's [precedence.Claim] from gossip.
func (y *Yielder) hear(b []byte) {
	var claim precedence.Claim
	if err := wire.UnmarshalOpen(b, &claim, request.Limits()); err != nil {
		y.n.cfg.Logger.Warn("failed to decode the cluster's age from gossip", "err", err)

		return
	}

	y.Observe()
	y.Tracker.Hear(y.Now(), &claim)
	y.Decide()
}

// Decide determines whether this cluster must refuse calls in favor of a second one, and stores the verdict.
func (y *Yielder) Decide() {
	const refusal = "this cluster formed empty, and refuses calls because a second cluster has the same name and cookie"

	y.mu.Lock()
	defer y.mu.Unlock()

	for _, f := range y.n.Gossip.ForeignClusters() {
		if y.Tracker.Yields(y.Now(), f.ID) {
			y.verdict.Store(&yieldVerdict{proven: true, why: fmt.Errorf("%s: that of %s; save any writes with segue backup, then restart "+
				"this cluster's nodes with --join %s, with empty data directories and without --expect; "+
				"to keep this cluster instead, stop the other", refusal, f.Member, f.Addr)})

			return
		}
	}

	for _, m := range y.n.Gossip.Members() {
		if y.n.Joined() && InCluster(m) && m.Meta.Flags.Has(gossip.FlagYielding) {
			y.verdict.Store(&yieldVerdict{why: fmt.Errorf("%s: the status and log of %s give the remedy", refusal, m.Name)})

			return
		}
	}

	y.verdict.Store(nil)
}
