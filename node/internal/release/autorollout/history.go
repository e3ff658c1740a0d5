package autorollout

import (
	"fmt"
	"math"
	"slices"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/cluster/placement"
	"github.com/segue-cluster/segue/internal/shard/notes"
	"github.com/segue-cluster/segue/internal/shard/rights"
	"github.com/segue-cluster/segue/internal/text/releasename"
	"github.com/segue-cluster/segue/node/internal/release/hooks"
)

// hosts counts the nodes of a release that can receive shards.
func hosts(t *ownership.Table, release string) int {
	return len(placement.Eligible(t, placement.OfRelease(release)))
}

// running reports whether a release has a host, even one that is stopping.
func running(t *ownership.Table, release string) bool {
	for _, m := range t.Members {
		if m.Release == release && m.Hosting && !m.Fenced {
			return true
		}
	}

	return false
}

// expected reports whether a release that is not running has ended without a planned stop, and so may return.
func expected(t *ownership.Table, record *rights.Record, release string) bool {
	return record.Deployed(release) || slices.ContainsFunc(t.Shards, func(s ownership.Shard) bool {
		return t.Members[s.Owner].Release == release
	})
}

// firstJoin returns the incarnation of a release's oldest running host, and the highest
// possible one if it has none.
func firstJoin(t *ownership.Table, release string) segue.Incarnation {
	first := segue.Incarnation(math.MaxUint64)

	for _, m := range t.Members {
		if m.Release == release && m.Hosting && !m.Fenced {
			first = min(first, m.Inc)
		}
	}

	return first
}

// lastEffective returns the latest rollout that has ended without being rolled back, or nil.
func lastEffective(t *ownership.Table) *ownership.Rollout {
	for i, ro := range slices.Backward(t.Rollouts) {
		if ro.Phase.Ended() && ro.Phase != ownership.RolledBack {
			return &t.Rollouts[i]
		}
	}

	return nil
}

// undoable returns the rollout that a deployment of a release undoes, or nil. It skips later rollouts that changed
// only the configuration: an operator may have tried other settings before returning to the old release.
func undoable(t *ownership.Table, release string) *ownership.Rollout {
	for i := range slices.Backward(t.Rollouts) {
		switch ro := &t.Rollouts[i]; {
		case !ro.Phase.Ended() || ro.Phase == ownership.RolledBack:
		case ro.From == release && ro.Undoes == 0:
			return ro
		case !releasename.SameVersion(ro.From, ro.To) || releasename.SameVersion(ro.To, release):
			return nil
		}
	}

	return nil
}

// finalizedSince returns the latest rollout whose after_finalize hook has begun since a release's version was last
// replaced, or nil. That hook may remove things that the version needs, such as a database column.
func finalizedSince(t *ownership.Table, release string) *ownership.Rollout {
	var finalized *ownership.Rollout

	for i := range slices.Backward(t.Rollouts) {
		ro := &t.Rollouts[i]
		if ro.Phase == ownership.RolledBack {
			continue
		}

		if releasename.SameVersion(ro.Target(), release) {
			return nil
		}

		if finalized == nil && hooks.Finalized(t, ro.Revision) {
			finalized = ro
		}

		if releasename.SameVersion(ro.From, release) {
			return finalized
		}
	}

	return nil
}

// successorWaits reports whether the release that superseded a rollout has yet to start its own.
func successorWaits(t *ownership.Table, ro *ownership.Rollout) bool {
	return ro.Ending == ownership.Superseded && ro.Revision+1 == t.NextRevision() && hosts(t, ro.Successor) > 0
}

// CheckRetry returns nil if the target of a failed rollout may try again. Errors match
// [segue.ErrNotFound] or [segue.ErrRefused].
func CheckRetry(t *ownership.Table, revision segue.Revision) error {
	ro, ok := t.Rollout(revision)
	if !ok {
		return fmt.Errorf("rollout %d does not exist: %w", revision, segue.ErrNotFound)
	}

	if notes.Retry.Of(revision).Read(t).Found {
		return nil
	}

	verdicts := rights.Read(t).Verdicts
	release := ro.Target()
	i := slices.IndexFunc(verdicts, func(v notes.Verdict) bool {
		return v.Rollout == revision && (v.Standing == admin.Rejected || v.Standing == admin.Unjudged)
	})

	switch {
	case i < 0 && (!ro.Phase.Ended() || ro.Phase == ownership.Completed):
		return fmt.Errorf("rollout %d is %s and has no failed hook that can run again: %w", revision, ro.Phase, segue.ErrRefused)
	case i < 0:
		return fmt.Errorf("rollout %d is not the latest of release %s; see segue rollout list: %w", revision, release, segue.ErrRefused)
	}

	release = verdicts[i].Release
	automatic := ro.Automatic()

	for id, m := range t.Members {
		automatic = automatic || (m.Release == release && (rights.Automatic(t, &m) || t.Profiles[id].Rejected != ""))
	}

	if !automatic {
		return fmt.Errorf("rollout %d was started by hand; start another with: segue rollout start --to %s: %w",
			revision, release, segue.ErrRefused)
	}

	return nil
}
