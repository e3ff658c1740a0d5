package voters

import "slices"

// measure sets each node's crowding: the sum of its failure-domain overlaps (same zone or machine) with the other
// voters that stay in the cluster.
func (k *planner) measure(nodeStates, voters []nodeState) {
	for i := range nodeStates {
		x := &nodeStates[i]
		x.crowding = 0

		for j := range voters {
			if v := &voters[j]; v.id != x.id && v.fate == stays {
				x.crowding += int(k.view.Table.Overlap(x.id, v.id))
			}
		}
	}
}

// spread returns a nonvoter whose promotion spreads the voters over more failure domains, or nil. The promotion
// leaves one voter too many, which [planner.shrink] removes. That voter must have strictly higher crowding than
// the promoted node, so that nodes cannot replace each other forever.
func (k *planner) spread(n, live int) *nodeState {
	unsettled := func(x nodeState) bool { return x.fate != stays || !k.view.Table.Reported(x.id) }
	if n != k.wanted || n == 1 || live < n || slices.ContainsFunc(k.voters, unsettled) {
		return nil
	}

	for i := range k.others {
		x := &k.others[i]
		if !x.ready || unsettled(*x) {
			continue
		}

		after := append(slices.Clone(k.voters), *x)
		k.measure(after, after)

		surplus := slices.MaxFunc(with(after, func(v *nodeState) bool { return v.id != k.leader.id }), k.compare)
		if k.compareFitness(surplus, *x) == 0 && surplus.crowding > x.crowding {
			return x
		}
	}

	return nil
}
