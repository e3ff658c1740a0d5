package approval

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/base/clock"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/cluster/rollout"
	"github.com/segue-cluster/segue/internal/shard/rights"
	"github.com/segue-cluster/segue/node/internal/core/kind"
	"github.com/segue-cluster/segue/node/internal/process/host"
)

// successorWait is how long a trial outlasts a superseded rollout if no other one starts. It covers the successor's checks and hooks.
const successorWait = time.Hour

// RunTrial acts on the events of a trial that no log entry announces: the end of its [successorWait], and retries that pile up. It
// returns when ctx is done.
func (g *Guard) RunTrial(ctx context.Context) {
	for clock.Pause(ctx, time.Second) {
		if trial := g.Host.Trial(); trial != nil && g.Lifecycle.Driver() != nil {
			g.Cluster.Table(g.followTrial)
			g.stopPileUp(ctx, trial)
		}
	}
}

// stopPileUp rolls back an upgrade in which a handler rejects timers or sent messages with an undeclared error.
//
// Kept for 0.7.0: it drops them, whereas their retries would fill the process and block its senders.
func (g *Guard) stopPileUp(ctx context.Context, trial *host.Trial) {
	handler := trial.PiledUp.Load()
	if handler == nil || !g.Cluster.RunsPreviousVersion(trial.Former) {
		return
	}

	reason := fmt.Sprintf("handler %s keeps rejecting %d or more timers or sent messages, which Segue 0.7.0 drops and this version "+
		"retries; declare its error with node.Errors, or give the handler a policy with node.Retry", *handler, host.PileUp)

	var cmd ownership.RolloutAdvance

	g.Cluster.Table(func(t *ownership.Table) {
		cmd, _ = rollout.Abort(t, trial.Rollout, reason, g.Lifecycle.Time().UnixMilli())
	})

	if cmd.Phase == ownership.Aborting { // otherwise it has turned back, or no node can take the shards
		ctx, cancel := context.WithTimeout(ctx, writeTimeout)
		defer cancel()

		cmd.Phase = ownership.RollingBack  // as after a failed gate, since no operator has asked
		_, _ = g.Cluster.Propose(ctx, cmd) // after a failure, the next call tries again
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

// mayReturn reports whether the shards that a release has after its rollback can still go to the former release. A release is also approved
// if all shards have failed over to it, so that counts only with an override, or once the former hosts drain.
func mayReturn(t *ownership.Table, release, former string) bool {
	v := rights.Read(t).Recorded(release)

	for id, m := range t.Members {
		decided := v.Standing == admin.Approved && (v.Allowed || m.Draining)
		if m.Hosting && m.Release == former && (!m.Fenced || t.Awaited(id)) && !decided {
			return true
		}
	}

	return false
}
