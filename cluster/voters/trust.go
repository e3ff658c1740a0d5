package voters

import (
	"slices"

	"github.com/segue-cluster/segue/cluster/ownership"
	"github.com/segue-cluster/segue/cluster/placement"
	"github.com/segue-cluster/segue/cluster/rollout"
)

// trust divides the releases by whether the quorum may depend on them. The nodes of a provisional release may all
// crash, or be deleted, at the same time.
type trust struct {
	fallback    string          // the release that serves if the provisional ones fail; "" if there is none
	provisional map[string]bool // releases that are on trial, were rolled back or were undone
}

func trustOf(t *ownership.Table) trust {
	tr := trust{provisional: map[string]bool{}}
	extended, onTrial := placement.ExtendedTrial(t)
	replaced := "" // the source release of the latest rollout that has passed its trial

	for i := range t.Rollouts {
		ro := &t.Rollouts[i]

		switch {
		case ro.Phase == ownership.Failed: // an operator must decide which release is right
			tr.fallback = ""
		case ro.Back() || ro.Phase == ownership.RolledBack:
			tr.prefer(ro.From, rollout.Target(ro))
		case ro.Undoes != 0, ro.To == replaced && !tr.provisional[ro.To]: // a rollout back to the replaced release counts as an undo
			tr.prefer(ro.To, ro.From)
		case ro.Phase != ownership.Completed || ro == extended:
			tr.prefer(ro.From, rollout.Target(ro))
		default:
			tr.fallback, replaced = ro.To, ro.From
			delete(tr.provisional, ro.To)
		}
	}

	// The history is outdated if another release has since taken the shards without a rollout.
	if _, active := t.Active(); !active && !onTrial && !owns(t, tr.fallback) {
		return trust{}
	}

	return tr
}

func (tr *trust) prefer(fallback, provisional string) {
	tr.fallback = fallback
	tr.provisional[provisional] = true
	delete(tr.provisional, fallback)
}

func owns(t *ownership.Table, release string) bool {
	return release != "" && slices.ContainsFunc(t.Shards, func(s ownership.Shard) bool { return t.Members[s.Owner].Release == release })
}

// isProvisional reports whether a member hosts a provisional release, or one that is still being checked before
// its rollout. A keeper runs no application code, so its release does not matter.
func (k *planner) isProvisional(m *ownership.Member) bool {
	if !m.Hosting || m.Release == k.trust.fallback {
		return false
	}

	return k.trust.provisional[m.Release] || (k.view.Table.Profiles[m.Node].Unproven() && !owns(k.view.Table, m.Release))
}

// trusted returns a nonvoter of the fallback release that should replace a provisional voter, or nil. The
// promotion leaves one voter too many, which [planner.shrink] removes.
func (k *planner) trusted(n, live int) *nodeState {
	ready := with(k.others, func(x *nodeState) bool {
		return x.ready && x.fate == stays && !x.member.Draining && x.member.Release == k.trust.fallback
	})
	if !k.steady(n, live) || len(ready) == 0 || !slices.ContainsFunc(k.voters, func(x nodeState) bool { return x.provisional }) {
		return nil
	}

	return &ready[0]
}

// growthLimit returns the largest number of voters in which the provisional ones are a minority, given the
// nonvoters that could be promoted. There is no limit if all are provisional.
func (k *planner) growthLimit(ready []nodeState) int {
	established := len(with(slices.Concat(k.voters, ready), func(x *nodeState) bool { return !x.provisional }))
	if established == 0 {
		return k.wanted
	}

	return 2*established - 1
}
