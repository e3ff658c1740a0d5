package autorollout

import (
	"fmt"
	"math"
	"slices"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/cluster/ownership"
	"github.com/segue-cluster/segue/cluster/placement"
	"github.com/segue-cluster/segue/cluster/rollout"
	"github.com/segue-cluster/segue/internal/shard/notes"
	"github.com/segue-cluster/segue/internal/text/releasename"
	"github.com/segue-cluster/segue/internal/text/wiretext"
	"github.com/segue-cluster/segue/node/internal/release/hooks"
)

// A release fails once all its nodes have been stopped during this many rollouts in a row,
// for example by a failing liveness probe.
const maxWithdrawals = 3

// hosts counts the nodes of a release that can receive shards.
func hosts(t *ownership.Table, release string) int {
	return len(placement.Eligible(t, placement.OfRelease(release)))
}

// contested reports whether another release owns shards and has a node that is not leaving.
func contested(t *ownership.Table, release string) bool {
	checked := map[string]bool{release: true}

	for i := range t.Shards {
		// A dead owner counts too, because another node of its release may take over the shard.
		if owner, ok := t.Members[t.Shards[i].Owner]; ok && !checked[owner.Release] {
			checked[owner.Release] = true
			if hosts(t, owner.Release) > 0 {
				return true
			}
		}
	}

	return false
}

// rejected reports whether a release has failed its rollout and owns no shards. Such a release must stay unready
// even if no other is running: after a restart of all nodes, it may be up before the release that owns the shards.
func rejected(t *ownership.Table, release string) bool {
	attempt := lastAttempt(t, release)

	return attempt != nil && failed(t, attempt) && rollout.ShareOf(t, release).At == 0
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

// lingers reports whether the last effective rollout replaced a release that still has members from before that
// rollout. A node of the release that joins in this period counts as a restart, and must not undo the rollout.
func lingers(t *ownership.Table, release string) bool {
	last := lastEffective(t)
	if last == nil || last.From != release {
		return false
	}

	for _, m := range t.Members {
		if m.Release == release && m.Hosting && uint64(m.Inc) < last.Since && !m.Draining && (!m.Fenced || last.Undoes == 0) {
			return true
		}
	}

	return false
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

		if releasename.SameVersion(rollout.Target(ro), release) {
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

// lastAttempt returns the latest rollout to a release unless it has completed. It may still be active. The result is
// nil if the release has been in service since, or if an operator has asked for a retry.
func lastAttempt(t *ownership.Table, release string) *ownership.Rollout {
	for i := range slices.Backward(t.Rollouts) {
		switch ro := &t.Rollouts[i]; {
		case ro.From == release:
			return nil
		case rollout.Target(ro) != release:
		case ro.Phase == ownership.Completed || retried(t, ro.Revision):
			return nil
		default:
			return ro
		}
	}

	return nil
}

// retried reports whether an operator has asked for another attempt after a rollout.
func retried(t *ownership.Table, revision segue.Revision) bool {
	return notes.Retry.Of(revision).Read(t).Found
}

// failed reports whether an unsuccessful rollout counts as a failure of its release. It does not if another
// release superseded it, or if the release's nodes were stopped, up to the limit of maxWithdrawals.
func failed(t *ownership.Table, attempt *ownership.Rollout) bool {
	if superseded(attempt) {
		return false
	}

	withdrawals := 0

	for i := range slices.Backward(t.Rollouts) {
		if ro := &t.Rollouts[i]; ro.Revision <= attempt.Revision {
			if ro.To != attempt.To || !rollout.Withdrawn(ro) {
				break
			}

			withdrawals++
		}
	}

	return withdrawals == 0 || withdrawals >= maxWithdrawals
}

func superseded(ro *ownership.Rollout) bool {
	return ro.Phase == ownership.RolledBack && ro.Aborted && wiretext.IsSuperseded(ro.Message)
}

// successorWaits reports whether the release that superseded a rollout has yet to start its own.
func successorWaits(t *ownership.Table, ro *ownership.Rollout) bool {
	return superseded(ro) && ro.Revision+1 == t.NextRevision() && hosts(t, wiretext.Successor(ro.Message)) > 0
}

// CheckRetry returns nil if the target of a failed rollout may try again. Errors match
// [segue.ErrNotFound] or [segue.ErrRefused].
func CheckRetry(t *ownership.Table, revision segue.Revision) error {
	ro, ok := t.Rollout(revision)
	if !ok {
		return fmt.Errorf("rollout %d does not exist: %w", revision, segue.ErrNotFound)
	}

	release := rollout.Target(ro)
	_, automatic := rollout.AutomaticOf(ro)

	for id, p := range t.Profiles {
		automatic = automatic || (p.Rejected != "" && t.Members[id].Release == release)
	}

	switch {
	case !ro.Phase.Ended() || ro.Phase == ownership.Completed:
		return fmt.Errorf("rollout %d is %s and has no failed hook that can run again: %w", revision, ro.Phase, segue.ErrRefused)
	case !automatic:
		return fmt.Errorf("rollout %d was started by hand; start another with: segue rollout start --to %s: %w",
			revision, release, segue.ErrRefused)
	case !retried(t, revision) && lastAttempt(t, release) != ro:
		return fmt.Errorf("rollout %d is not the latest of release %s; see segue rollout list: %w", revision, release, segue.ErrRefused)
	}

	return nil
}
