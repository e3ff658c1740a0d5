package hooks

import (
	"fmt"
	"slices"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/cluster/placement"
	"github.com/segue-cluster/segue/internal/shard/notes"
	"github.com/segue-cluster/segue/internal/text/phrase"
	"github.com/segue-cluster/segue/internal/text/releasename"
	"github.com/segue-cluster/segue/internal/text/wiretext"
)

// timing says whether a hook may run.
type timing uint8

const (
	due        timing = iota
	early             // the rollout has not reached the point at which the hook runs
	obsolete          // a later rollout has replaced the hook's rollout
	irrelevant        // the hook does not apply, such as after_rollback after a success
)

// timingOf returns whether the hook of r may run now, and if not, why.
func timingOf(t *ownership.Table, r *record) (when timing, why string) {
	ro, started := t.Rollout(r.revision)

	switch {
	case !started && r.hook == admin.BeforeMove && r.revision == t.NextRevision():
		return due, ""
	case !started, !belongs(ro, r), r.hook == admin.BeforeMove:
		return irrelevant, ""
	case !ro.Phase.Ended():
		return early, ""
	case ending(ro) != r.hook:
		return irrelevant, ""
	}

	for i := range t.Rollouts {
		// A later rollout makes a hook obsolete. The exception is after_finalize, which waits for the later
		// rollout to end and still runs after its rollback, since ro is then still in effect.
		switch later := &t.Rollouts[i]; {
		case later.Revision <= ro.Revision, r.hook == admin.AfterFinalize && later.Phase == ownership.RolledBack:
		case r.hook == admin.AfterFinalize && !later.Phase.Ended():
			return early, fmt.Sprintf("waiting for rollout %d", later.Revision)
		default:
			return obsolete, fmt.Sprintf("rollout %d started before it could run", later.Revision)
		}
	}

	if n := oldNodes(t, ro); n > 0 && r.hook == admin.AfterFinalize {
		return early, fmt.Sprintf("waiting for %s to stop", phrase.Plural(n, "old node", "old nodes"))
	}

	return due, ""
}

// belongs reports whether r was written for ro, and not for a start that was abandoned.
func belongs(ro *ownership.Rollout, r *record) bool {
	if ro.Undoes != 0 {
		return r.Undo && r.Release == ro.From
	}

	return !r.Undo && r.Release == ro.Target()
}

// ending returns the hook that follows an ended rollout, "" for none.
func ending(ro *ownership.Rollout) admin.Hook {
	switch undo := ro.Undoes != 0; {
	case ro.Phase == ownership.Completed && !undo:
		return admin.AfterFinalize
	case ro.Phase == ownership.Completed, ro.Phase == ownership.RolledBack && !undo && !ro.Unstarted:
		return admin.AfterRollback
	}

	return ""
}

// oldNodes counts the running nodes that ro replaces. Even without shards, they may still use something that an
// after_finalize hook removes, such as a database column.
func oldNodes(t *ownership.Table, ro *ownership.Rollout) int {
	n := 0

	for _, m := range t.Members {
		if m.Hosting && !m.Fenced && m.Release != ro.To && (m.Release == ro.From || uint64(m.Inc) < ro.Since) {
			n++
		}
	}

	return n
}

// dueRecords returns the hooks that should be running, oldest first.
func dueRecords(t *ownership.Table) []record {
	var list []record

	if len(t.Notes) == 0 {
		return nil
	}

	first := t.NextRevision()

	for _, ro := range slices.Backward(t.Rollouts) {
		first = ro.Revision
		if ro.Phase.Ended() && ro.Phase != ownership.RolledBack {
			break
		}
	}

	for revision := first; revision <= t.NextRevision(); revision++ {
		for _, hook := range order() {
			if r, ok := readRecord(t, revision, hook); ok && r.open() {
				if when, _ := timingOf(t, &r); when == due {
					list = append(list, r)
				}
			}
		}
	}

	return list
}

// claimed reports whether a live node is running the hook of r.
func claimed(t *ownership.Table, r *record) bool {
	for _, m := range t.Members {
		if uint64(m.Inc) == r.Inc && !m.Fenced {
			return r.State == admin.HookRunning
		}
	}

	return false
}

func hosted(t *ownership.Table, release string) bool {
	return len(placement.Eligible(t, placement.OfRelease(release))) > 0
}

// next returns the hook that a node should claim. Hooks run one at a time, on a node of the release that defines
// them. If that release has no nodes, a node of another may run an after_rollback hook that is only an HTTP
// request. It cannot do so for a Go function, because the function in its own binary undoes a different change.
func next(t *ownership.Table, self segue.NodeID, offer Offer) (record, bool) {
	me, list := t.Members[self], dueRecords(t)

	if i := slices.IndexFunc(list, func(r record) bool { return claimed(t, &r) }); i >= 0 {
		return list[i], list[i].Inc == uint64(me.Inc)
	}

	for _, r := range list {
		standIn := r.hook == admin.AfterRollback && r.Portable && offer[r.hook].Portable

		switch {
		case me.Draining || me.Fenced || !me.Hosting:
		case hosted(t, r.Release):
			return r, r.Release == me.Release
		case standIn:
			return r, true
		}
	}

	return record{}, false
}

// Busy describes the hook that is running or about to run, "" if there is none. The next rollout
// must wait for it.
func Busy(t *ownership.Table) string {
	for _, r := range dueRecords(t) {
		if claimed(t, &r) || hosted(t, r.Release) {
			return fmt.Sprintf("%s %s of release %s", wiretext.WaitingForHook, r.hook, r.Release)
		}
	}

	return ""
}

// Finalized reports whether the after_finalize hook of a rollout has begun, and so may have
// removed what earlier releases need.
func Finalized(t *ownership.Table, revision segue.Revision) bool {
	r, _ := readRecord(t, revision, admin.AfterFinalize)

	return r.Started != 0
}

// Results returns the ledger entries of a rollout's hooks.
func Results(t *ownership.Table, ro *ownership.Rollout) []admin.HookResult {
	var list []admin.HookResult

	for _, hook := range order() {
		r, ok := readRecord(t, ro.Revision, hook)
		if !ok || !belongs(ro, &r) {
			continue
		}

		result := r.result(t)

		switch when, why := timingOf(t, &r); {
		case !r.open():
		case when == irrelevant:
			continue
		case claimed(t, &r):
		case when == obsolete:
			result.State, result.Message = admin.HookSkipped, why
		case when == due && !hosted(t, r.Release):
			result.State, result.Message = admin.HookPending, "waiting for a node of release "+r.Release
		default:
			result.State, result.Message = admin.HookPending, why
		}

		list = append(list, result)
	}

	return list
}

// plan returns the hook records that must still be written before a rollout starts. The offer lists the hooks of
// the target release or, for an undo, of the release that is being undone.
func plan(t *ownership.Table, start *ownership.RolloutStart, offer Offer) []record {
	// A rollout that changes only the configuration runs no hooks. The same version would keep serving after a
	// rollback, so after_rollback would remove things that it needs.
	if releasename.SameVersion(start.From, start.To) {
		return nil
	}

	var list []record

	for _, hook := range order() {
		o, offered := offer[hook]
		old, _ := readRecord(t, t.NextRevision(), hook)
		r := old
		r.HookRun = notes.HookRun{Release: start.To, Previous: start.From, Target: o.Target, Portable: o.Portable, State: admin.HookPending}

		if start.Undoes != 0 {
			// An undo runs only after_rollback, and not once after_finalize has begun. If after_finalize has
			// dropped an old column, for example, dropping the new one would remove the only copy of the data.
			offered = offered && hook == admin.AfterRollback && !Finalized(t, start.Undoes)
			r.Release = start.From
			r.Previous = start.To
			r.Undo = true
		}

		if offered && (old.Release != r.Release || old.Undo != r.Undo) {
			list = append(list, r)
		}
	}

	return list
}
