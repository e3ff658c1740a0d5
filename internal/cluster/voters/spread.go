package voters

import (
	"slices"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
)

// An exposure is the likeliest single failure that takes a node together with enough voters to end the quorum.
type exposure int

// The exposures, in ascending order. Each equals the [ownership.Overlap] of the voters that fail.
const (
	unexposed exposure = iota
	toZone
	toMachine
	toRelease // a provisional one
)

// exposureOf returns the exposure of x among some voters.
func (k *planner) exposureOf(x *nodeState, voters []nodeState) exposure {
	for e := toRelease; e > unexposed; e-- {
		along := with(voters, func(v *nodeState) bool {
			return v.id != x.id && (exposure(k.view.Table.Overlap(x.id, v.id)) >= e || (e == toRelease && x.provisional && v.provisional))
		})
		if len(along) > 0 && 1+len(along) >= quorum(k.wanted) {
			return e
		}
	}

	return unexposed
}

// crowdingOf returns the sum of x's failure-domain overlaps with some voters.
func (k *planner) crowdingOf(x *nodeState, voters []nodeState) (sum ownership.Overlap) {
	for i := range voters {
		if voters[i].id != x.id {
			sum += k.view.Table.Overlap(x.id, voters[i].id)
		}
	}

	return sum
}

// measure sets each node's crowding and exposure among the voters that stay. If none does, the leader is the last to leave.
func (k *planner) measure(nodeStates, voters []nodeState) {
	lasting := with(voters, func(v *nodeState) bool { return v.fate == stays })
	if len(lasting) == 0 {
		lasting = with(voters, func(v *nodeState) bool { return v.id == k.view.Leader })
	}

	for i := range nodeStates {
		x := &nodeStates[i]
		x.crowding, x.exposure = k.crowdingOf(x, lasting), k.exposureOf(x, lasting)
	}
}

// improve promotes a nonvoter that should vote in place of the worst voter, which [planner.shrink] then removes. This is not urgent, so it
// waits until all voters stay and follow the leader.
func (k *planner) improve(n, live int) Action {
	if n%2 == 0 || live < n || len(k.staying()) < n {
		return Action{}
	}

	for _, x := range with(k.others, func(x *nodeState) bool { return x.ready && x.fate == stays && !x.member.Draining }) {
		after := append(slices.Clone(k.voters), x)
		k.measure(after, after)

		if why := k.displaces(after[n], slices.MaxFunc(after, k.compare)); why != "" {
			return k.promote(&x, why)
		}
	}

	return Action{}
}

// displaces returns why a should vote in place of b, or "". The order is strict, so that nodes cannot displace each other forever.
func (k *planner) displaces(a, b nodeState) string {
	ids := []segue.NodeID{a.id}
	for i := range k.voters {
		ids = append(ids, k.voters[i].id)
	}

	switch {
	case a.exposure > b.exposure:
		return ""
	case b.provisional && a.member.Release == k.fallback:
		return "a voter's release is on trial, was rolled back or was undone"
	case a.keeps() && b.member.Hosting:
		return "keepers are preferred as voters"
	case b.exposure == toRelease, !k.view.Table.Reported(ids...):
		return ""
	case a.exposure < b.exposure, k.compareFitness(a, b) == 0 && a.crowding < b.crowding:
		return "it spreads the voters over more failure domains"
	}

	return ""
}

// promote gives x a vote. Until the next removal, one failure may then take half of the voters, and only a leader that survives it can
// [planner.rescue] the quorum. So a leader that would not survive first hands over to one that would.
func (k *planner) promote(x *nodeState, why string) Action {
	after := append(slices.Clone(k.voters), *x)

	heirs := with(k.heirs(), func(v *nodeState) bool {
		return k.view.Table.Profiles[v.id].Sick == "" && k.exposureOf(v, after) < k.exposureOf(&k.leader, after)
	})
	if n, live := k.count(); n%2 == 1 && live == n && len(heirs) > 0 {
		return act(Transfer, &heirs[0], "the leader would fail together with half of the voters")
	}

	// No rescue is possible until the promotion is committed, and that takes a write by the exposed half. If x is slow, it is safer to
	// let its leaving mate go first.
	a := act(Promote, x, why)
	rest := with(after, func(v *nodeState) bool { return v.fate != leaves })
	a.Prompt = k.exposureOf(x, after) > max(k.exposureOf(x, rest), k.exposureOf(&k.leader, after))

	return a
}
