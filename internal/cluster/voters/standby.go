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
	if k.view.Standbys == 0 && len(k.newcomer) > 0 {
		return &k.newcomer[0]
	}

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

// surplusStandby returns the nonvoter that should become an observer, or nil. The node must have answered this
// leader, which otherwise cannot know whether the node's version of Segue supports observers.
func (k *planner) surplusStandby() *nodeState {
	standbys := k.standbys()
	if k.view.Standbys == 0 || len(standbys) <= k.view.Standbys {
		return nil
	}

	for i := len(standbys) - 1; i >= k.view.Standbys; i-- {
		if !k.view.Progress[standbys[i].id].Heard.IsZero() {
			return &standbys[i]
		}
	}

	return nil
}
