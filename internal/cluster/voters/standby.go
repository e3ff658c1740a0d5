package voters

import (
	"cmp"
	"slices"
)

// Standbys is the number of nonvoters that a large cluster keeps in the configuration.
// They replace voters, and relay the log to the remaining members, the observers.
const Standbys = 8

// standbys returns the nonvoters that could replace a voter, the best first.
func (k *planner) standbys() []nodeState {
	return with(k.others, func(x *nodeState) bool { return x.fate == stays && !x.silent })
}

// entrant returns the member that should be added to the configuration, or nil.
func (k *planner) entrant() *nodeState {
	i := slices.IndexFunc(k.newcomer, func(x nodeState) bool { return !x.member.Suspended })
	if i < 0 {
		return nil
	}

	best, standbys := &k.newcomer[i], k.standbys()
	if len(standbys) < k.view.Standbys {
		return best
	}

	// Only a strictly better node displaces a standby, so that nodes cannot displace each other forever.
	if worst := standbys[k.view.Standbys-1]; cmp.Or(k.compareFitness(*best, worst), cmp.Compare(best.crowding, worst.crowding)) < 0 {
		return best
	}

	return nil
}

// surplusStandby returns the nonvoter that should become an observer, or nil.
func (k *planner) surplusStandby() *nodeState {
	standbys := k.standbys()
	if len(standbys) <= k.view.Standbys {
		return nil
	}

	return &standbys[len(standbys)-1]
}
