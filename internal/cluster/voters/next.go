package voters

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/cluster/fitness"
)

// Next returns the next change of the Raft configuration. The leader calls it again after each change and each
// poll of the nodes' replication progress, and carries out one action at a time.
func (c Config) Next(v View) Action {
	if !v.Table.Formed() {
		return Action{}
	}

	k := c.planner(&v)

	switch {
	case k.leader.id != v.Leader || v.Leader.IsZero():
		return wait("the leader is not a voter")
	case v.Commit < v.ConfigIndex:
		return wait("the last change of the configuration is not committed")
	}

	if a := k.rescue(); a.Kind != None {
		return a
	}

	if a := k.unsettled(); a.Kind != None {
		return a
	}

	// A new member needs time to catch up, so it is added first. Only restoring an odd number of voters takes
	// precedence.
	vote := k.vote()
	if x := k.entrant(); x != nil && (len(k.voters)%2 == 1 || vote.Idle()) {
		return act(AddNonvoter, x, "it is a member")
	}

	if !vote.Idle() {
		return vote
	}

	for i := range k.others {
		if x := &k.others[i]; x.fate == gone || x.fate == leaves {
			return act(Remove, x, "it is a nonvoter that has left or is leaving")
		}
	}

	if x := k.surplusStandby(); x != nil {
		return act(Remove, x, "there are enough standbys, so it continues as an observer")
	}

	return vote
}

// rescue removes an unresponsive voter if exactly half of the voters are unresponsive. Raft uses a new
// configuration before it is committed, so the responsive half becomes a quorum and the leader stays in office.
func (k *planner) rescue() Action {
	silent := with(k.voters, func(x *nodeState) bool { return x.silent })
	if n := len(k.voters); n%2 == 1 || len(silent) != n/2 {
		return Action{}
	}

	// If the responsive half shares more than the other, the fault is likelier its own, and it would keep the quorum to itself.
	if k.crowdingOf(&k.leader, with(k.voters, func(x *nodeState) bool { return !x.silent })) > k.crowdingOf(&silent[0], silent) {
		return Action{}
	}

	for _, f := range []fate{gone, leaves, absent} {
		if i := slices.IndexFunc(silent, func(x nodeState) bool { return x.fate == f }); i >= 0 {
			return act(Remove, &silent[i], "half of the voters are unresponsive, and it is not staying")
		}
	}

	return act(Remove, &silent[len(silent)-1], "half of the voters are unresponsive")
}

// unsettled returns Wait while a remaining voter is still applying the configuration, or fewer than a quorum
// follow the leader.
func (k *planner) unsettled() Action {
	if unsure := with(k.voters, func(x *nodeState) bool { return x.unsure && x.fate == stays }); len(unsure) > 0 {
		return wait(unsure[0].name() + " has not applied the configuration yet")
	}

	if n, live := k.count(); live < quorum(n) {
		return wait(fmt.Sprintf("only %d of %d voters are following the leader", live, n))
	}

	return Action{}
}

// count returns the number of voters, and how many of them follow the leader.
func (k *planner) count() (n, live int) {
	return len(k.voters), len(with(k.voters, func(x *nodeState) bool { return x.live }))
}

// vote returns the next change to the voters or the leadership.
func (k *planner) vote() Action {
	n, live := k.count()
	replace := k.replace(n, live)

	switch {
	case !replace.Idle():
		return replace
	case k.leader.fate != stays:
		return k.transfer()
	}

	if shrink := k.shrink(n, live); replace.Kind == None || !shrink.Idle() {
		return shrink
	}

	return replace
}

// replace removes dead or leaving voters and promotes their replacements.
func (k *planner) replace(n, live int) Action {
	removable := func(f fate) []nodeState {
		return with(k.voters, func(x *nodeState) bool { return x.fate == f && x.id != k.leader.id && canRemove(x, n, live) })
	}

	spare := n > k.wanted || n%2 == 0 // an even number tolerates no more failures than one fewer

	if dead := removable(gone); len(dead) > 0 {
		return act(Remove, &dead[0], "it has not returned")
	}

	if lost := removable(absent); spare && len(lost) > 0 {
		return act(Remove, &lost[0], "it is dead and was replaced")
	}

	leaving := removable(leaves)
	if n > k.wanted && len(leaving) > 0 {
		return act(Remove, worst(leaving), "it is leaving and was replaced")
	}

	if best := k.candidate(n, live); best != nil {
		return k.promote(best, fmt.Sprintf("%d voters are staying, want %d", len(k.staying()), k.wanted))
	}

	if a := k.improve(n, live); a.Kind != None {
		return a
	}

	return k.release(n, live, removable)
}

// release removes a leaving voter that has no replacement, or waits if one is catching up or the quorum needs the
// voter.
func (k *planner) release(n, live int, removable func(fate) []nodeState) Action {
	leaving := with(k.voters, func(x *nodeState) bool { return x.fate == leaves && x.id != k.leader.id })
	if len(leaving) == 0 {
		return Action{}
	}

	x := worst(leaving)
	if asked := k.view.Leaving[x.id]; k.view.Now.Sub(asked) < k.cfg.Patience && len(k.staying()) < k.wanted && len(k.coming()) > 0 {
		return wait(x.name() + " can leave once another node has caught up")
	}

	if canRemove(x, n, live) {
		return act(Remove, x, "it is leaving and has no replacement")
	}

	// The leaving voter will exit regardless. Removing a dead voter first lowers the quorum, so that the leaving
	// voter is no longer needed for it.
	if lost := removable(absent); len(lost) > 0 {
		return act(Remove, &lost[0], "it is dead, and "+x.name()+" is also leaving")
	}

	return wait(x.name() + " is leaving, but is needed for quorum")
}

// candidate returns the nonvoter that should vote next, nil if none should.
func (k *planner) candidate(n, live int) *nodeState {
	stay := len(k.staying())
	ready := with(k.others, func(x *nodeState) bool { return x.ready && x.fate == stays })
	reach := min(k.wanted, stay+len(ready))

	// If no voter needs replacing, promotion is not urgent. Promote only enough nodes to reach an odd number, and
	// none while the quorum needs every responsive voter.
	if stay == n {
		reach = odd(reach)
		if n%2 == 1 {
			reach = min(reach, k.growthLimit(ready))
		}

		if n%2 == 1 && n > 1 && live == quorum(n) {
			return nil
		}
	}

	// A node that would expose the quorum waits for one that would not. That includes the leader's mate, if the leader's links fail.
	// A leaving leader exits regardless, so its patience is limited.
	patient := k.view.Now.Sub(cmp.Or(k.view.Leaving[k.leader.id], k.view.Now)) < k.cfg.Patience
	if stay >= reach || slices.ContainsFunc(k.coming(), func(x nodeState) bool {
		return patient && x.exposure < ready[0].exposure && !x.member.Draining && !x.member.Suspended
	}) {
		return nil
	}

	// The quorum will depend on the second voter, so of equally fit nodes it is the one that has followed the longest.
	if n == 1 {
		return new(slices.MinFunc(ready, func(a, b nodeState) int {
			since := func(x nodeState) time.Time { return k.view.Progress[x.id].Stable }

			return cmp.Or(k.compareFitness(a, b), cmp.Compare(a.crowding, b.crowding), since(a).Compare(since(b)))
		}))
	}

	return &ready[0]
}

// heirs returns the voters that could take over the leadership, the best first.
func (k *planner) heirs() []nodeState {
	return with(k.voters, func(x *nodeState) bool { return x.fate == stays && x.near && x.id != k.leader.id })
}

// transfer hands leadership to a voter that stays.
func (k *planner) transfer() Action {
	heirs := k.heirs()
	if len(heirs) == 0 {
		return wait("the leader is leaving, and no remaining voter has caught up")
	}

	// A request to leave reaches only the leader of the time. Two leaving voters would pass leadership back and forth before either
	// has heard the other's, and no replacement would follow one of them for long enough to vote.
	if heirs[0].member.Draining && k.view.Now.Sub(k.view.Changed) < k.cfg.MinStable {
		return wait("the leader is leaving, and the other voters may be leaving too")
	}

	return act(Transfer, &heirs[0], "the leader is leaving")
}

// shrink removes a surplus voter.
func (k *planner) shrink(n, live int) Action {
	stay := k.staying()
	reach := odd(min(k.wanted, len(stay)+len(k.coming())))

	if over := len(stay) > k.wanted; !over && (len(stay) < n || len(stay) <= reach) {
		return Action{}
	}

	surplus := with(stay, func(x *nodeState) bool { return x.id != k.leader.id && canRemove(x, n, live) })
	if len(surplus) == 0 {
		return wait("there are surplus voters, but they are needed for quorum")
	}

	x := worst(surplus)
	if why := k.displaces(*x, k.leader); why != "" && x.near && !x.member.Draining { // the leader is the surplus voter
		return act(Transfer, &k.heirs()[0], why)
	}

	return act(Remove, x, fmt.Sprintf("%d voters, want %d", n, reach))
}

// worst returns the last of some sorted nodes that is silent, or else the last one.
func worst(nodeStates []nodeState) *nodeState {
	if silent := with(nodeStates, func(x *nodeState) bool { return x.silent }); len(silent) > 0 {
		nodeStates = silent
	}

	return &nodeStates[len(nodeStates)-1]
}

// staying returns the voters that stay.
func (k *planner) staying() []nodeState {
	return with(k.voters, func(x *nodeState) bool { return x.fate == stays })
}

// coming returns the nonvoters and new members that could become voters.
func (k *planner) coming() []nodeState {
	return append(with(k.others, func(x *nodeState) bool { return x.fate == stays && x.verdict < fitness.Unreachable }), k.newcomer...)
}

// canRemove reports whether x can be removed: a quorum of the other voters must be following the leader.
func canRemove(x *nodeState, n, live int) bool {
	if x.live {
		live--
	}

	return live >= quorum(n-1)
}

func with(nodeStates []nodeState, accept func(*nodeState) bool) []nodeState {
	var found []nodeState

	for i := range nodeStates {
		if accept(&nodeStates[i]) {
			found = append(found, nodeStates[i])
		}
	}

	return found
}

func act(kind Kind, x *nodeState, why string) Action {
	return Action{Kind: kind, Node: x.id, Reason: x.name() + ": " + why}
}

func wait(why string) Action { return Action{Kind: Wait, Node: segue.NodeID{}, Reason: why} }
