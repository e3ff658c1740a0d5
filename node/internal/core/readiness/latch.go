package readiness

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/base/clock"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/shard/rights"
	"github.com/segue-cluster/segue/internal/text/wiretext"
	"github.com/segue-cluster/segue/internal/wire"
)

const (
	pollEvery  = 100 * time.Millisecond // between reads of the local table
	askEvery   = time.Second            // between two rounds of requests to peers
	checkEvery = 15 * time.Second       // between two checks of an incompatible release
)

// A PendingError keeps a node unready while a check or a rollout has not reached its verdict.
type PendingError string

// Error implements error.
func (e PendingError) Error() string { return string(e) }

const errChecking PendingError = "checking whether this release can take the cluster's state"

// A Waiver holds the peers' reasons to let a node become ready regardless of the check. It is part of the wire format.
type Waiver struct {
	// Kept for 0.7.0: it sends Allowed, which neither release reads.
	Allowed bool `msgpack:"a"`
	Reader  bool `msgpack:"r"` // the release can read state that is parked at the peer
	// Consent is set if an operator has accepted that a schema.Restart step of this release ends processes. A
	// check that failed because of that step may then pass.
	Consent bool `msgpack:"-"`
}

// Cluster is what a [Latch] needs of its node.
type Cluster interface {
	// View calls f with the table. Its Profiles are those of the nodes on which the leader avoids placing shards.
	View(f func(t *ownership.Table))
	// ReportedUnproven reports whether the leader may hold a profile of this node that is
	// unchecked or incompatible, even though View does not show it yet.
	ReportedUnproven() bool
	// Waiver combines the waivers of the reachable members.
	Waiver(ctx context.Context) Waiver
	// SameSchemas reports whether one of the owners has exactly this node's schemas.
	SameSchemas(ctx context.Context, owners []ownership.Member) bool
	// CheckStored is Check for state that was stored while no node of its release is running.
	CheckStored(ctx context.Context) (reason string, err error)
	// Check returns why this release cannot take the state of owners, "" if it can.
	// An error means that there is no verdict yet.
	Check(ctx context.Context, owners []ownership.Member) (reason string, err error)
}

// A Latch decides whether one incarnation of a node may become ready. Its methods may be called concurrently.
type Latch struct {
	release  string
	log      *slog.Logger
	opened   chan struct{}
	announce func() // closes opened, once

	mu        sync.Mutex // guards the fields below
	closed    error      // why the node is not ready; stays nil once the latch has opened
	unchecked bool
	reason    string
	hold      Hold // the latest result of the review callback; see [Latch.Run]
	allowed   bool // an operator has allowed the release
}

// NewLatch returns a closed latch for a node of the release.
func NewLatch(release string, log *slog.Logger) *Latch {
	opened := make(chan struct{})

	return &Latch{release: release, log: log, opened: opened, announce: sync.OnceFunc(func() { close(opened) }), closed: errChecking}
}

// Err returns why the node is not ready, nil if the latch is open or the release is allowed.
func (l *Latch) Err() error {
	l.mu.Lock()
	defer l.mu.Unlock()

	if l.allowed {
		return nil
	}

	return l.closed
}

// Describe adds the verdict to the node's profile. The profile reports an incompatible release even if an operator
// has allowed it, so that drains still prefer nodes that can serve the state.
func (l *Latch) Describe(p *ownership.Profile) {
	l.mu.Lock()
	defer l.mu.Unlock()

	p.Unchecked = l.unchecked && !l.allowed
	p.Incompatible = l.reason
	p.Allowed = l.reason != "" && l.allowed

	if l.hold.Reason != "" {
		p.Unchecked, p.Preparing = true, l.hold.Progress
	}

	if l.hold.Rejected {
		p.Rejected = l.hold.Reason
	}
}

// Allow says whether an operator's override is in force. The checks continue, and apply again once it is revoked.
func (l *Latch) Allow(allowed bool) {
	l.update(func() {
		l.allowed = allowed
		if allowed {
			l.announce()
		}
	})
}

// Open opens the latch without a check.
func (l *Latch) Open() {
	l.update(func() { l.closed = nil })
	l.announce()
}

// Opened returns a channel that is closed when [Latch.Err] first returns nil.
func (l *Latch) Opened() <-chan struct{} { return l.opened }

// Run checks until the node may become ready or ctx is done. The node must be a member. Once the release is known to
// be compatible, Run polls review, if not nil, until review gives no reason to keep the node unready. Automatic
// rollouts use this to delay readiness.
func (l *Latch) Run(ctx context.Context, self segue.NodeID, c Cluster, review func() Hold) {
	r := checker{latch: l, self: self, cluster: c}

	for _, passed := range [...]func(context.Context) bool{r.readsStore, r.admitted} {
		for !passed(ctx) {
			if !clock.Pause(ctx, pollEvery) {
				return
			}
		}

		r.nextAsk, r.nextCheck = time.Time{}, time.Time{}
	}

	var reason string

	l.update(func() {
		reason, l.reason = l.reason, ""
		l.unchecked = l.unchecked || reason != ""
	})

	if reason != "" {
		l.log.InfoContext(ctx, "release is no longer held back by the compatibility check")
	}

	if r.reader && !r.automatic {
		review = nil
	}

	l.Review(ctx, self, c, review)
}

// Review is [Latch.Run] without the checks.
func (l *Latch) Review(ctx context.Context, self segue.NodeID, c Cluster, review func() Hold) {
	if review != nil && !l.await(ctx, review) {
		return
	}

	l.update(func() { l.unchecked, l.hold = false, Hold{} })

	// An orchestrator may stop old nodes as soon as this node is ready. By then the leader must know that it can
	// move their shards here.
	for l.avoided(self, c) {
		if !clock.Pause(ctx, pollEvery) {
			return
		}
	}

	l.Open()
}

func (l *Latch) incompatible() bool {
	l.mu.Lock()
	defer l.mu.Unlock()

	return l.reason != ""
}

// avoided reports whether the leader may still avoid placing shards on this node. If the leader's profile of the
// node says that its release was rejected, the rejection becomes the reason why the node is not ready.
func (l *Latch) avoided(self segue.NodeID, c Cluster) bool {
	var p ownership.Profile

	c.View(func(t *ownership.Table) { p = t.Profiles[self] })

	l.update(func() {
		if l.closed != nil && p.Rejected != "" {
			l.closed = errors.New(p.Rejected)
		}
	})

	return p.Unproven() || c.ReportedUnproven()
}

func (l *Latch) update(change func()) {
	l.mu.Lock()
	defer l.mu.Unlock()

	change()
}

// postpone records why there is no verdict. An earlier verdict stands.
func (l *Latch) postpone(ctx context.Context, err error) {
	first := false

	l.update(func() {
		if l.closed != nil && l.reason == "" {
			first = errors.Is(l.closed, errChecking)
			l.closed = fmt.Errorf("%s: %w", wiretext.CheckIncomplete, err)
		}
	})

	if first && ctx.Err() == nil {
		l.log.WarnContext(ctx, "compatibility check is incomplete; retrying", "err", err)
	}
}

// reject records that the release is incompatible.
func (l *Latch) reject(ctx context.Context, reason string) {
	first, override := false, "segue allow-release "+l.release
	reason = wire.Clip(printable(reason), ownership.MaxTextLen)

	l.update(func() {
		first = l.reason == ""
		l.reason = reason
		l.unchecked = false

		if l.closed != nil {
			l.closed = fmt.Errorf("release %s cannot take the cluster's state: %s; deploy a compatible release, or override with: %s",
				l.release, reason, override)
		}
	})

	if first {
		l.log.ErrorContext(ctx, "release cannot take the cluster's state", "reason", reason, "override", override)
	}
}

// A checker holds the state of one call of [Latch.Run].
type checker struct {
	latch   *Latch
	self    segue.NodeID
	cluster Cluster

	nextAsk, nextCheck time.Time
	reader             bool // the release passed only because it can read parked state
	automatic          bool // the node serves only with an approval
	consent            bool // Consent of the latest waiver
}

// readsStore checks the stored state if a check is due, and reports whether the release may load that state.
func (r *checker) readsStore(ctx context.Context) bool {
	return !time.Now().Before(r.nextAsk) && r.judge(ctx, r.cluster.CheckStored)
}

// admitted checks the release against the current owners if a check is due, and reports whether it may take
// shards.
func (r *checker) admitted(ctx context.Context) bool {
	var (
		l        = r.latch
		owners   []ownership.Member
		siblings bool
		runs     bool
		own      ownership.Profile
	)

	l.Describe(&own)
	r.cluster.View(func(t *ownership.Table) {
		self := t.Members[r.self]
		owners, siblings = predecessors(t, r.self, own)
		r.automatic, runs = rights.Automatic(t, &self), rights.Read(t).Of(&self).Runs
	})

	// A failed check outlasts the nodes with which it compared, unless the release needs no approval or has one.
	if len(owners) == 0 || time.Now().Before(r.nextAsk) {
		return len(owners) == 0 && (runs || !l.incompatible())
	}

	if siblings && r.cluster.SameSchemas(ctx, owners) {
		return true
	}

	return r.judge(ctx, func(ctx context.Context) (string, error) {
		l.update(func() { l.unchecked = l.reason == "" })

		return r.cluster.Check(ctx, owners)
	})
}

// judge runs a check if it is due, and reports whether the release has passed it or is exempt.
func (r *checker) judge(ctx context.Context, check func(context.Context) (reason string, err error)) bool {
	var (
		l      = r.latch
		reason string
		err    error
	)

	if !time.Now().Before(r.nextCheck) {
		reason, err = check(ctx)
		if reason == "" && err == nil {
			return true
		}
	}

	w := r.cluster.Waiver(ctx)
	r.nextAsk = time.Now().Add(askEvery)

	switch {
	case w.Reader:
		r.reader = reason != "" || r.latch.incompatible()

		return true
	case err != nil:
		l.postpone(ctx, err)
	case reason != "":
		r.nextCheck = time.Now().Add(checkEvery)

		l.reject(ctx, reason)
	}

	if w.Consent && !r.consent {
		r.nextCheck = time.Time{}
	}

	r.consent = w.Consent

	return false
}
