package rights

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/shard/notes"
)

// maxInterruptions is the number of consecutive rollouts that may lose all their nodes, for example to a failing liveness probe,
// before the release is rejected.
const maxInterruptions = 3

// A Record holds the standing of all releases in one table, which must not change while the Record is in use.
type Record struct {
	notes.Record

	t      *ownership.Table
	stored notes.Note[notes.Record]
}

// Read returns the current record of a table.
func Read(t *ownership.Table) *Record {
	r := &Record{t: t, stored: notes.Releases.Read(t)}
	r.Record = r.stored.Value
	r.Verdicts = slices.Clone(r.Verdicts)

	for i := range t.Rollouts {
		if ro := &t.Rollouts[i]; ro.Revision > r.Through && ro.Phase.Ended() {
			r.apply(ro)
		}
	}

	for i, v := range r.Verdicts {
		if failed := v.Standing == admin.Rejected || v.Standing == admin.Unjudged; failed && r.retried(&v) {
			r.Verdicts[i] = unjudged(v.Release)
			r.Verdicts[i].Why = fmt.Sprintf("rollout %d was retried", v.Rollout)
		}
	}

	if ro, active := t.Active(); active {
		r.beginAt(ro)
	} else {
		r.followBuild()
		r.followService()
	}

	return r
}

// beginAt supplies what the record would have had before an active rollout, because Segue 0.6.0 and earlier stored none: the source
// was approved, and the note of the build in service is no news. The order in which nodes restart must not decide that.
func (r *Record) beginAt(ro *ownership.Rollout) {
	if !r.Founded() {
		r.approve(servedBefore(ro))
	}

	r.Build = cmp.Or(r.Build, notes.Build.Read(r.t).Value.Release())
}

func servedBefore(ro *ownership.Rollout) notes.Verdict {
	return notes.Verdict{Release: ro.From, Why: fmt.Sprintf("it served before rollout %d", ro.Revision), Since: ro.Since}
}

func (r *Record) retried(v *notes.Verdict) bool {
	return v.Rollout != 0 && notes.Retry.Of(v.Rollout).Read(r.t).Found
}

// Recorded returns the verdict on a release, regardless of an active rollout.
func (r *Record) Recorded(release string) notes.Verdict {
	if i := slices.IndexFunc(r.Verdicts, func(v notes.Verdict) bool { return v.Release == release }); i >= 0 {
		return r.Verdicts[i]
	}

	return unjudged(release)
}

func unjudged(release string) notes.Verdict {
	return notes.Verdict{Release: release, Standing: admin.Unjudged, Why: "it has not passed a rollout"}
}

// Approved returns the release that was approved last, or "".
func (r *Record) Approved() string { return r.latest(admin.Approved) }

func (r *Record) latest(standing admin.Standing) string {
	for _, v := range slices.Backward(r.Verdicts) {
		if v.Standing == standing {
			return v.Release
		}
	}

	return ""
}

func (r *Record) set(v notes.Verdict) {
	r.Verdicts = append(slices.DeleteFunc(r.Verdicts, func(o notes.Verdict) bool { return o.Release == v.Release }), v)
}

// approve approves the release of v, unless it is approved already.
func (r *Record) approve(v notes.Verdict) {
	if v.Release != "" && r.Recorded(v.Release).Standing != admin.Approved {
		v.Standing = admin.Approved
		r.set(v)
	}
}

// replace approves the release of v, and supersedes the other approved releases.
func (r *Record) replace(v notes.Verdict) {
	own := r.Recorded(v.Release)

	for _, o := range slices.Clone(r.Verdicts) {
		awaitsShards := o.Allowed && v.Rollout == 0 && own.Standing == admin.Approved && o.Since > own.Since

		if o.Standing == admin.Approved && o.Release != v.Release && !awaitsShards {
			r.set(notes.Verdict{
				Release: o.Release, Standing: admin.Superseded, Why: "release " + v.Release + " replaced it",
				Rollout: v.Rollout, Since: v.Since, Lapses: true,
			})
		}
	}

	r.approve(v)
}

// apply adds the verdicts of a rollout that has ended.
func (r *Record) apply(ro *ownership.Rollout) {
	returns := r.Returns(ro)
	r.Through = ro.Revision

	if !r.onlyHeld(ro.From) {
		r.approve(servedBefore(ro))
	}

	if ro.Phase != ownership.Completed {
		r.set(r.failure(ro))

		return
	}

	r.replace(notes.Verdict{Release: ro.To, Why: fmt.Sprintf("rollout %d completed", ro.Revision), Rollout: ro.Revision, Since: ro.Since})

	if returns && r.Recorded(ro.From).Standing != admin.Rejected {
		r.set(undone(ro))
	}
}

// onlyHeld reports whether the source of a rollout had no right to serve. The rollouts that Segue 0.6.0 stored may name any owner
// of shards as their source.
func (r *Record) onlyHeld(release string) bool {
	switch v := r.Recorded(release); {
	case v.Standing == admin.Approved, v.Standing == admin.Superseded:
		return false
	case v.Standing == admin.Rejected && !v.Lapses:
		return true
	}

	return r.anyHost(release, func(m *ownership.Member) bool { return Automatic(r.t, m) })
}

// Returns reports whether a rollout goes back to the release that its source has replaced.
func (r *Record) Returns(ro *ownership.Rollout) bool {
	to := r.Recorded(ro.To)

	return ro.Undoes != 0 || (to.Standing == admin.Superseded && to.Rollout != 0 && to.Rollout == r.Recorded(ro.From).Rollout)
}

// undone returns the verdict on the source of a rollout that returns. Only "segue rollout undo" also rejects later deployments.
func undone(ro *ownership.Rollout) notes.Verdict {
	return notes.Verdict{
		Release: ro.From, Standing: admin.Rejected, Why: fmt.Sprintf("rollout %d undid it", ro.Revision),
		Rollout: ro.Revision, Since: ro.Since, Lapses: ro.Undoes == 0 || ro.Automatic(),
	}
}

// failure returns the verdict on the target of a rollout that has turned back or did not start.
func (r *Record) failure(ro *ownership.Rollout) notes.Verdict {
	before := r.Recorded(ro.Target())
	v := notes.Verdict{Release: ro.Target(), Standing: admin.Rejected, Rollout: ro.Revision, Since: ro.Since}

	switch {
	case before.Standing == admin.Approved && (ro.Unstarted || before.Since >= ro.Since || r.onlyHeld(ro.From)):
		return before
	case ro.Unstarted:
		v.Why = fmt.Sprintf("it failed the checks of rollout %d", ro.Revision)

		return v
	case ro.Aborted && ro.Ending == ownership.Superseded:
	case ro.Ending == ownership.Deserted && ro.Ledger.Restarts == 0, ro.Ending == ownership.Outage:
		v.Interruptions = before.Interruptions + 1
	default:
		v.Why = fmt.Sprintf("rollout %d turned back", ro.Revision)

		return v
	}

	v.Why = fmt.Sprintf("rollout %d was interrupted", ro.Revision)
	if v.Interruptions < maxInterruptions {
		v.Standing = admin.Unjudged
	}

	return v
}

// Found approves the release of a new cluster or of its stored state, and rejects those that the store's last cluster has rejected. It
// does nothing once the cluster is [Record.Founded].
func (r *Record) Found(release string, rejected []string) {
	if r.Founded() {
		return
	}

	for _, name := range rejected {
		r.set(notes.Verdict{Release: name, Standing: admin.Rejected, Why: "a former cluster on this store rejected it"})
	}

	r.approve(notes.Verdict{Release: release, Why: "the cluster began with it"})
}

// Founded reports whether the record has a verdict.
func (r *Record) Founded() bool { return len(r.Verdicts) > 0 }

// Barred returns the releases whose rejection also applies to a new deployment.
func (r *Record) Barred() (releases []string) {
	for _, v := range r.Verdicts {
		if v.Standing == admin.Rejected && !v.Lapses {
			releases = append(releases, v.Release)
		}
	}

	return releases
}

// Allow approves a release on an operator's word. The former release stays approved until its last shard has left.
func (r *Record) Allow(release string) {
	if !r.Recorded(release).Allowed {
		r.set(notes.Verdict{Release: release, Standing: admin.Approved, Why: "an operator allowed it", Since: r.t.Index, Allowed: true})
	}
}

// Revoke rejects a release that an operator has allowed. If no other is approved, the release that it replaced is approved again.
func (r *Record) Revoke(release string) {
	r.set(notes.Verdict{Release: release, Standing: admin.Rejected, Why: "an operator revoked its override", Since: r.t.Index})

	if r.Approved() == "" {
		r.approve(notes.Verdict{Release: r.latest(admin.Superseded), Why: "the override of its successor was revoked", Since: r.t.Index})
	}
}

// Revoked reports whether a verdict is that of [Record.Revoke].
func Revoked(v *notes.Verdict) bool {
	return v.Standing == admin.Rejected && v.Rollout == 0 && v.Since > 0
}

// Note returns the stored note and the value that should replace it. If that value is too large, the releases without hosts are
// dropped, oldest first, and the rejected ones last.
func (r *Record) Note() (stored notes.Note[notes.Record], value notes.Record) {
	value = r.Record
	value.Verdicts = slices.Clone(value.Verdicts)

	for _, rejected := range [...]bool{false, true} {
		dispensable := func(v notes.Verdict) bool {
			return v.Standing != admin.Approved && (v.Standing == admin.Rejected) == rejected && !r.hasHost(v.Release)
		}

		for !notes.Releases.Fits(value) && slices.ContainsFunc(value.Verdicts, dispensable) {
			i := slices.IndexFunc(value.Verdicts, dispensable)
			value.Verdicts = slices.Delete(value.Verdicts, i, i+1)
		}
	}

	return r.stored, value
}

// Stale reports whether the stored note lacks something that the record has.
func (r *Record) Stale() bool {
	_, value := r.Note()
	stored := &r.stored.Value

	return value.Through != stored.Through || value.Build != stored.Build || !slices.Equal(value.Verdicts, stored.Verdicts)
}

func (r *Record) hasHost(release string) bool {
	return r.anyHost(release, func(m *ownership.Member) bool { return !m.Fenced })
}

func (r *Record) anyHost(release string, match func(*ownership.Member) bool) bool {
	for _, m := range r.t.Members {
		if m.Release == release && m.Hosting && match(&m) {
			return true
		}
	}

	return false
}
