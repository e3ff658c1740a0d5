package rights

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/shard/notes"
)

// Rights are what one node may do.
type Rights struct {
	notes.Verdict

	// Runs is set if the node may run handlers and timers, and answer clients. Otherwise it only holds state.
	Runs bool
	// Ready is set if the node may turn ready. On trial, the stages of the rollout decide instead.
	Ready bool
	// Heir is the strictest choice of heirs under which a stopping node hands state to this one.
	Heir ownership.Heirs
}

// Automatic reports whether a member has declared that it serves only with an approval. A node without automatic rollouts
// has all rights, and its standing only orders the targets of a drain.
func Automatic(t *ownership.Table, m *ownership.Member) bool {
	return m.Hosting && notes.Automatic.Of(m.Start).Read(t).Found
}

// Of returns the rights of a member.
func (r *Record) Of(m *ownership.Member) Rights {
	v, leaving, heir := r.underRollout(m, r.verdictOf(m))

	switch {
	case !Automatic(r.t, m), v.Standing == admin.Approved, v.Standing == admin.Superseded:
		return Rights{Verdict: v, Runs: true, Ready: true, Heir: ownership.ApprovedHeirs}
	case v.Standing == admin.OnTrial:
		return Rights{Verdict: v, Runs: true, Heir: heir}
	}

	return Rights{Verdict: v, Runs: leaving || r.keepsOnlyLeftovers(m, &v), Heir: ownership.AnyHeirs}
}

// verdictOf returns the verdict that applies to a member, regardless of an active rollout.
func (r *Record) verdictOf(m *ownership.Member) notes.Verdict {
	v := r.Recorded(m.Release)

	switch {
	case v.Standing == admin.Approved, uint64(m.Inc) <= v.Since:
	case !Automatic(r.t, m) && r.t.Profiles[m.Node].Unproven():
	// Kept for 0.7.0: it supersedes a stored approval while another release owns every shard, so nodes without automatic rollouts
	// store none. This case can go only one release after they have begun to.
	case !Automatic(r.t, m):
		return notes.Verdict{Release: m.Release, Standing: admin.Approved, Why: "it needs no automatic rollout"}
	case v.Lapses && !r.Deployed(m.Release) && !m.Draining,
		v.Standing == admin.Superseded && notes.Hooks.Of(v.Rollout, admin.AfterFinalize).Read(r.t).Value.Started != 0:
		return unjudged(m.Release)
	}

	return v
}

// underRollout applies the active rollout to the verdict on a member. The result leaving is set if the rollout is taking its shards
// back; they serve until they leave.
func (r *Record) underRollout(m *ownership.Member, v notes.Verdict) (_ notes.Verdict, leaving bool, heir ownership.Heirs) {
	ro, active := r.t.Active()

	switch {
	case !active:
	case m.Release == ro.From && ro.Undoes != 0 && !ro.Back() && !ro.Automatic():
		return undone(ro), true, heir
	case m.Release != ro.Target():
	case ro.Back() || ro.Unstarted:
		return r.failure(ro), !ro.Unstarted, heir
	case r.Recorded(m.Release).Standing != admin.Approved:
		v = notes.Verdict{Release: m.Release, Standing: admin.OnTrial, Why: fmt.Sprintf("rollout %d", ro.Revision), Rollout: ro.Revision}

		heir = ownership.ServingHeirs
		if r.Returns(ro) {
			heir = ownership.ApprovedHeirs
		}
	}

	return v, false, heir
}

// keepsOnlyLeftovers reports whether a member owns something, and only what a rollback has failed to take from it. No other release
// can serve those processes.
func (r *Record) keepsOnlyLeftovers(m *ownership.Member, v *notes.Verdict) (only bool) {
	for _, s := range r.t.All() {
		switch {
		case s.Owner == m.Node && IsLeftover(m, v, s):
			only = true
		case s.Owner == m.Node, s.Assigned == m.Node:
			return false
		}
	}

	return only
}

// IsLeftover reports whether a rollback has failed to take a shard from its owner m, on which v is the verdict.
func IsLeftover(m *ownership.Member, v *notes.Verdict, s *ownership.Shard) bool {
	return v.Rollout != 0 && uint64(m.Inc) <= v.Since && s.Hold.Reason != "" && s.Hold.Index > v.Since && s.Cause != ownership.CauseStop
}

// Deployed reports whether a release has nodes that were ready and have not been told to stop. A joining node of it is then a
// restart or a replacement, not a new deployment. Dead nodes count only until the next rollout: otherwise a node that crashed
// long ago would let a new deployment skip the gates.
func (r *Record) Deployed(release string) bool {
	v, roster := r.Recorded(release), notes.Roster.Read(r.t).Value
	ro, known := r.t.Rollout(v.Rollout)
	recent := v.Standing == admin.Approved || (known && ro.Undoes == 0 && ro.Revision+1 == r.t.NextRevision())

	return r.anyHost(release, func(m *ownership.Member) bool {
		return !m.Draining && (recent || !m.Fenced) && (slices.Contains(roster, m.Name) || uint64(m.Inc) <= v.Since)
	})
}

// Holders returns the members that get state only as a last resort.
func Holders(t *ownership.Table) map[segue.NodeID]bool {
	var r *Record

	holders := map[segue.NodeID]bool{}

	for id, m := range t.Members {
		if !Automatic(t, &m) {
			continue
		}

		if r == nil {
			r = Read(t)
		}

		if r.Of(&m).Heir == ownership.AnyHeirs {
			holders[id] = true
		}
	}

	return holders
}

// Rank orders standings as targets for state; lower is better.
func Rank(s admin.Standing) int {
	return slices.Index([]admin.Standing{admin.Approved, admin.OnTrial, admin.Superseded, admin.Unjudged, admin.Rejected}, s)
}

// Source returns the release that another one replaces, and is compared with: the one that serves most shards, or else the approved
// one. It is "" if there is none.
func (r *Record) Source(target string) string {
	byNode, byRelease := map[segue.NodeID]int{}, map[string]int{}

	for i := range r.t.Shards {
		byNode[r.t.Shards[i].Owner]++
	}

	for id, n := range byNode {
		if m := r.t.Members[id]; m.Release != target && m.Release != "" && r.Of(&m).Heir != ownership.AnyHeirs {
			byRelease[m.Release] += n
		}
	}

	if len(byRelease) > 0 {
		return slices.MaxFunc(slices.Collect(maps.Keys(byRelease)), func(a, b string) int {
			return cmp.Or(cmp.Compare(byRelease[a], byRelease[b]), cmp.Compare(a, b))
		})
	}

	if approved := r.Approved(); approved != target {
		return approved
	}

	return ""
}

// Unserved counts the shards whose owners may not run handlers, and returns the release of one of those owners.
func (r *Record) Unserved() (shards int, release string) {
	runs := map[segue.NodeID]bool{}

	for i := range r.t.Shards {
		s := &r.t.Shards[i]
		m := r.t.Members[s.Owner]

		if _, known := runs[s.Owner]; !known {
			runs[s.Owner] = r.Of(&m).Runs
		}

		if !runs[s.Owner] && r.t.Live(s.Owner, s.OwnerInc) {
			shards, release = shards+1, m.Release
		}
	}

	return shards, release
}
