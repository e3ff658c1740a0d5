package preflight

import (
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/base/clock"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/cluster/placement"
	"github.com/segue-cluster/segue/internal/cluster/rollout"
	"github.com/segue-cluster/segue/internal/shard/rights"
	"github.com/segue-cluster/segue/node/internal/core/readiness"
	"github.com/segue-cluster/segue/node/internal/release/approval"
)

const (
	reviewEvery = 200 * time.Millisecond // polling interval while the node is unready
	checkAgain  = 2 * time.Second        // pause after a comparison without a verdict
)

// An AnswersCheck keeps a node unready until its release has passed the gate "answers", which compares the results of its handlers
// with those of the previous release. It is for nodes that start no rollout by themselves, which would evaluate the gate.
type AnswersCheck struct {
	Approval *approval.Guard
	Evaluate func(ctx context.Context, release string, progress func(admin.Rehearsal)) (passed bool, err error)

	progress atomic.Pointer[string] // the latest progress or error of Evaluate
}

// Review returns why the node may not turn ready yet.
func (c *AnswersCheck) Review() (hold readiness.Hold) {
	g := c.Approval

	g.Cluster.Table(func(t *ownership.Table) {
		switch r := g.Rejection(t); {
		case r.Revision != 0:
			hold = readiness.Hold{Reason: r.Explain(g.Release), Rejected: !r.Unlisted}
		case !g.Passed() && awaitsComparison(t, g.Release):
			hold.Reason = "comparing answers with the release that owns the state"
		}
	})

	if progress := c.progress.Load(); progress != nil && hold.Reason != "" && !hold.Rejected {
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

// Run evaluates the gate for as long as [AnswersCheck.Review] keeps the node unready for lack of a verdict.
func (c *AnswersCheck) Run(ctx context.Context) {
	g := c.Approval
	if g.Lifecycle.Wait(ctx) != nil {
		return
	}

	for wait := reviewEvery; g.Readiness.Err() != nil && clock.Pause(ctx, wait); {
		wait = reviewEvery

		if hold := c.Review(); hold.Reason == "" || hold.Rejected || !g.Readiness.Held() {
			continue
		}

		passed, err := c.Evaluate(ctx, g.Release, func(r admin.Rehearsal) {
			c.progress.Store(new(fmt.Sprintf("%d of %d processes", r.Rehearsed, r.Processes)))
		})
		if passed {
			g.Pass()
		}

		if err != nil {
			wait = checkAgain

			c.progress.Store(new(err.Error()))
		}
	}
}
