package preflight

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"sync/atomic"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/cluster"
	"github.com/segue-cluster/segue/internal/base/clock"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/cluster/placement"
	"github.com/segue-cluster/segue/internal/cluster/rollout"
	"github.com/segue-cluster/segue/internal/shard/rights"
	"github.com/segue-cluster/segue/node/internal/core/codec"
	"github.com/segue-cluster/segue/node/internal/core/kind"
	"github.com/segue-cluster/segue/node/internal/core/lifecycle"
	"github.com/segue-cluster/segue/node/internal/core/readiness"
	"github.com/segue-cluster/segue/node/internal/process/host"
	"github.com/segue-cluster/segue/node/internal/release/answers"
)

const (
	guardEvery = 200 * time.Millisecond // polling interval while the node is unready or its release is rejected
	checkAgain = 2 * time.Second        // pause after a comparison without a verdict
)

// An AnswersGuard keeps this node from serving while its release has failed the gate "answers", which compares the
// results of its handlers with those of the previous release. Drains then avoid the node. If it receives state as
// the last resort, calls wait instead of getting wrong answers.
type AnswersGuard struct {
	Release   string
	Cluster   *cluster.Cluster
	Host      *host.Host
	Readiness *readiness.Latch
	Lifecycle *lifecycle.State
	Log       *slog.Logger
	// Check evaluates the gate before the node turns ready. It is set only if the gate is configured and the node
	// starts no rollout by itself, which would evaluate the gate.
	Check func(ctx context.Context, release string, progress func(admin.Rehearsal)) (passed bool, err error)

	rejection atomic.Pointer[string] // nil if there is none
	progress  atomic.Pointer[string] // the latest progress or error of Check
	passed    atomic.Bool
}

// Run follows the verdicts on this node's release until ctx is done.
func (g *AnswersGuard) Run(ctx context.Context) {
	if g.Lifecycle.Wait(ctx) != nil {
		return
	}

	for ctx.Err() == nil {
		var r answers.Rejection

		err := g.Cluster.Until(ctx, func(t *ownership.Table) bool {
			r = g.rejectionIn(t)

			return r.Revision != 0
		})
		if err != nil {
			return
		}

		g.enforce(ctx, r)
	}
}

func (g *AnswersGuard) rejectionIn(t *ownership.Table) answers.Rejection {
	r := answers.RejectionOf(t, g.Release)
	if r.Revision == 0 || rights.Read(t).Recorded(g.Release).Allowed || (r.Unlisted && g.passed.Load()) {
		return answers.Rejection{}
	}

	return r
}

func (g *AnswersGuard) explain(r *answers.Rejection) string {
	if r.Panics {
		return codec.Clip(fmt.Sprintf("release %s failed the gate answers; deploy a fixed release: %s", g.Release, r.Summary))
	}

	if r.Unlisted {
		return fmt.Sprintf("release %s failed the gate answers with more differences than rollout %d lists; start another rollout "+
			"to see them, or override the gate with \"segue allow-release\"", g.Release, r.Revision)
	}

	return codec.Clip(fmt.Sprintf("release %s failed the gate answers; deploy another release, or accept the differences with "+
		"\"segue rollout accept %d\": %s", g.Release, r.Revision, r.Summary))
}

// enforce keeps the host from running the handlers of the rejected kinds until the rejection has ended.
func (g *AnswersGuard) enforce(ctx context.Context, r answers.Rejection) {
	for r.Revision != 0 {
		why, was := g.explain(&r), r
		g.Log.WarnContext(ctx, "release gives other answers; this node runs no handlers of the affected kinds",
			"kinds", r.Kinds, "reason", why)
		g.rejection.Store(&why)
		g.Host.Withhold(kind.WrongAnswers, &kind.Withholding{Kinds: r.Kinds, Why: fmt.Errorf("%s: %w", why, segue.ErrRetry)})

		// Poll, because a passed check ends a rejection without changing the table.
		for r.Revision == was.Revision && r.Unlisted == was.Unlisted {
			if !clock.Pause(ctx, guardEvery) {
				return
			}

			g.Cluster.Table(func(t *ownership.Table) { r = g.rejectionIn(t) })
		}
	}

	g.rejection.Store(nil)
	g.Host.Withhold(kind.WrongAnswers, nil)
}

// Describe adds a rejection to the node's profile.
func (g *AnswersGuard) Describe(p *ownership.Profile) {
	if why := g.rejection.Load(); why != nil {
		p.Unchecked, p.Rejected = true, *why
	}
}

// Review returns why the node may not turn ready yet. It applies only if Check is set.
func (g *AnswersGuard) Review() (hold readiness.Hold) {
	g.Cluster.Table(func(t *ownership.Table) {
		switch r := g.rejectionIn(t); {
		case r.Revision != 0:
			hold = readiness.Hold{Reason: g.explain(&r), Rejected: !r.Unlisted}
		case !g.passed.Load() && awaitsComparison(t, g.Release):
			hold.Reason = "comparing answers with the release that owns the state"
		}
	})

	if progress := g.progress.Load(); progress != nil && hold.Reason != "" && !hold.Rejected {
		hold.Reason += ": " + *progress
	}

	return hold
}

// awaitsComparison reports whether a release must pass the gate first, because it has never been approved, is not on trial, and
// another release serves.
func awaitsComparison(t *ownership.Table, release string) bool {
	ro, active := t.Active()
	standing := rights.Read(t).Recorded(release).Standing

	if standing == admin.Approved || standing == admin.Superseded || (active && (ro.To == release || ro.From == release)) {
		return false
	}

	staying := placement.Eligible(t, func(m *ownership.Member) bool { return m.Release != release })

	return rollout.ShareOf(t, release).At == 0 &&
		slices.ContainsFunc(t.Shards, func(s ownership.Shard) bool { return slices.Contains(staying, s.Owner) })
}

// RunCheck calls Check for as long as [AnswersGuard.Review] keeps the node unready for lack of a verdict.
func (g *AnswersGuard) RunCheck(ctx context.Context) {
	if g.Check == nil || g.Lifecycle.Wait(ctx) != nil {
		return
	}

	for wait := guardEvery; g.Readiness.Err() != nil && clock.Pause(ctx, wait); {
		wait = guardEvery

		if hold := g.Review(); hold.Reason == "" || hold.Rejected || !g.Readiness.Held() {
			continue
		}

		passed, err := g.Check(ctx, g.Release, func(r admin.Rehearsal) {
			g.progress.Store(new(fmt.Sprintf("%d of %d processes", r.Rehearsed, r.Processes)))
		})
		g.passed.Store(passed)

		if err != nil {
			wait = checkAgain

			g.progress.Store(new(err.Error()))
		}
	}
}
