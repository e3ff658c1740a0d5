package approval

import (
	"cmp"
	"context"
	"slices"
	"sync/atomic"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/base/clock"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/shard/rights"
	"github.com/segue-cluster/segue/node/internal/core/kind"
	"github.com/segue-cluster/segue/node/internal/process/host"
)

// successorWait is how long a trial outlasts a superseded rollout if no other one starts. It covers the successor's checks and hooks.
const successorWait = time.Hour

// RunTrial ends a trial whose [successorWait] has passed, which no log entry announces. It returns when ctx is done.
func (g *Guard) RunTrial(ctx context.Context) {
	for clock.Pause(ctx, time.Minute) {
		if g.Lifecycle.Driver() != nil && g.Host.Trial() != nil {
			g.Cluster.Table(g.followTrial)
		}
	}
}

// followTrial tells the host whether its processes may return to another release.
func (g *Guard) followTrial(t *ownership.Table) {
	g.mu.Lock()
	defer g.mu.Unlock()

	former, revision := fallback(t, g.Release, g.Lifecycle.Time().UnixMilli())
	if former == "" {
		g.Host.SetTrial(nil)

		return
	}

	trial := g.Host.Trial()
	if trial == nil || trial.Former != former || trial.Rollout != revision {
		trial = &host.Trial{Former: former, Rollout: revision, Options: g.optionsOf(former)}
		g.Host.SetTrial(trial)
	}

	trial.Options() // fills the cache while the former release has nodes
}

// optionsOf returns a lookup in a release's catalog that still answers when its nodes have left with their catalogs.
func (g *Guard) optionsOf(release string) func() map[string]kind.Options {
	var cache atomic.Pointer[map[string]kind.Options]

	return func() map[string]kind.Options {
		if known := cache.Load(); known != nil {
			return *known
		}

		found := g.Catalogs.OptionsOf(release)
		if found != nil {
			cache.Store(&found)
		}

		return found
	}
}

// fallback returns the release to which a rollback or an undo takes the shards of a release, or "" if that is not on trial. The
// revision is that of the rollout which began the trial. The time is in Unix milliseconds.
func fallback(t *ownership.Table, release string, now int64) (string, segue.Revision) {
	for i := range slices.Backward(t.Rollouts) {
		ro := &t.Rollouts[i]
		former, confirmed := ro.From, ro.Phase == ownership.Completed

		switch {
		case ro.From == release && ro.Undoes != 0:
			former, confirmed = ro.To, ro.Phase == ownership.RolledBack
		case ro.To != release:
			continue
		case ro.Undoes != 0:
			return "", 0
		}

		superseded := ro.Phase == ownership.Completed && ro.Undoes == 0 && awaitsSuccessor(t.Rollouts[i:], now)
		if !superseded && (confirmed || (ro.Phase.Ended() && !mayReturn(t, release, former))) {
			return "", 0
		}

		return former, cmp.Or(ro.Undoes, ro.Revision)
	}

	return "", 0
}

// awaitsSuccessor reports whether the first of the rollouts, which has completed, was superseded by a release that may still take
// its shards. If that release's rollout is rolled back for yet another one, the wait continues.
func awaitsSuccessor(rollouts []ownership.Rollout, now int64) bool {
	for i := range rollouts {
		ro := &rollouts[i]

		switch {
		case !ro.Phase.Ended():
			return true
		case ro.Ending != ownership.Superseded, i > 0 && ro.Phase != ownership.RolledBack:
			return false
		case i+1 < len(rollouts) && rollouts[i+1].Started-ro.Updated >= successorWait.Milliseconds():
			return false
		}
	}

	return now-rollouts[len(rollouts)-1].Updated < successorWait.Milliseconds()
}

// mayReturn reports whether the shards that a release has after its rollback can still go to the former release.
func mayReturn(t *ownership.Table, release, former string) bool {
	for id, m := range t.Members {
		if m.Hosting && m.Release == former && (!m.Fenced || t.Awaited(id)) {
			return rights.Read(t).Recorded(release).Standing != admin.Approved
		}
	}

	return false
}
