package rights

import (
	"fmt"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/shard/notes"
)

// A release can enter service without a verdict if it needs none: its nodes have no automatic rollouts, or it
// was approved before and has taken the shards back. The record follows these changes.

// followBuild approves the release that the note of the build in service names, if that has changed. Nodes from before a
// verdict show that the note merely lags behind it.
func (r *Record) followBuild() {
	release := notes.Build.Read(r.t).Value.Release()
	if release == r.Build || release == "" {
		return
	}

	r.Build = release

	v := r.Recorded(release)
	if v.Standing != admin.Approved && !r.anyHost(release, func(m *ownership.Member) bool { return uint64(m.Inc) <= v.Since }) {
		r.replace(notes.Verdict{Release: release, Why: "it served the stored state"})
	}
}

// followService approves the release that has the right to serve, and owns every shard.
func (r *Record) followService() {
	owners, all := r.servingOwners()
	if len(owners) == 0 || (!all && r.Approved() != "") {
		return
	}

	v := notes.Verdict{Release: owners[0].Release, Why: "it serves without an automatic rollout"}
	for _, m := range owners {
		v.Since = max(v.Since, uint64(m.Inc))
	}

	before, former := r.Recorded(v.Release), r.Recorded(r.Approved())

	switch {
	case before.Standing == admin.Rejected && len(notes.Answers.Of(before.Rollout).Read(r.t).Value.Withheld) > 0:
		// Even without automatic rollouts, a release that failed the gate "answers" does not serve.
	case before.Standing == admin.Superseded && before.Rollout != 0 && before.Rollout == former.Rollout:
		r.fallBack(&former, v)
	default:
		r.replace(v)
	}
}

// fallBack approves a release again, because all shards have returned to it from the one that replaced it. That is no verdict on the
// latter while one of its nodes has survived and none has restarted, as after a partition, or while the older release is being stopped.
func (r *Record) fallBack(newer *notes.Verdict, older notes.Verdict) {
	stays := func(m *ownership.Member) bool { return !m.Fenced && !m.Draining }
	restarted := func(m *ownership.Member) bool { return stays(m) && notes.JoinedOnTrial(r.t, m, newer.Rollout) }

	if (r.anyHost(newer.Release, stays) && !r.anyHost(newer.Release, restarted)) || !r.anyHost(older.Release, stays) {
		return
	}

	v := notes.Verdict{Release: newer.Release, Standing: admin.Unjudged, Why: "its nodes were stopped, or all nodes crashed"}
	if r.Deployed(newer.Release) && Survives(r.t, older.Release, newer.Since) {
		v = notes.Verdict{Release: newer.Release, Standing: admin.Rejected, Rollout: newer.Rollout, Lapses: true}
		v.Why = fmt.Sprintf("it crashed after rollout %d, and its shards failed over to release %s", newer.Rollout, older.Release)
	}

	older.Why = "the shards of release " + newer.Release + " returned to it"
	r.replace(older)
	r.set(v)
}

// servingOwners returns the owners of one release that are approved or superseded, and whether they own all shards.
func (r *Record) servingOwners() (owners []ownership.Member, all bool) {
	serves := map[segue.NodeID]bool{}
	all = true

	for i := range r.t.Shards {
		s := &r.t.Shards[i]
		m := r.t.Members[s.Owner]

		if _, seen := serves[s.Owner]; !seen && m.Inc == s.OwnerInc && !s.Owner.IsZero() {
			standing := r.verdictOf(&m).Standing
			entitled := standing == admin.Approved || standing == admin.Superseded || !Automatic(r.t, &m)

			serves[s.Owner] = entitled && (len(owners) == 0 || owners[0].Release == m.Release)
			if serves[s.Owner] {
				owners = append(owners, m)
			}
		}

		all = all && serves[s.Owner] && m.Inc == s.OwnerInc && s.Hold.Reason == ""
	}

	return owners, all
}

// Survives reports whether a release has a host that has run since a Raft index. If it has none, a crash of another release may
// have been one of all nodes.
func Survives(t *ownership.Table, release string, since uint64) bool {
	for _, m := range t.Members {
		if m.Release == release && m.Hosting && uint64(m.Inc) <= since && t.Serves(m.Node, m.Inc) {
			return true
		}
	}

	return false
}
