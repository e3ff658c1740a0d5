package voters

import (
	"cmp"
	"time"

	"github.com/segue-cluster/segue/internal/cluster/fitness"
)

// The intervals between the leader's polls.
const (
	PollOften  = 50 * time.Millisecond  // while the configuration has to change
	PollSeldom = 250 * time.Millisecond // at most half of Config.MaxContact, or nodes seem out of contact
)

const (
	maxLag = 64 // entries by which a node may lag and still follow the leader

	// The time without contact after which a voter that is not in the table counts as departed rather than joining.
	forgetAfter = time.Minute

	// A leader that has waited this long to leave, whose links fail, or that lacks voters, accepts a slow one, and gives each
	// poll slowPoll: a slow voter is better than none.
	successorPatience = 2 * time.Second
	slowPoll          = time.Second
)

// Config holds the times within which nodes must follow the leader.
type Config struct {
	// PollTimeout limits one poll.
	PollTimeout time.Duration
	// MaxContact is the time without contact, in either direction, at which a node no longer
	// counts as following. It is usually below Raft's leader lease.
	MaxContact time.Duration
	// MinStable is how long a node must have followed the leader continuously before it may vote.
	MinStable time.Duration
	// Confirm is how long a voter may take to apply a new configuration before it counts as unresponsive.
	Confirm time.Duration
	// Patience is how long a leaving voter waits for its replacement to catch up.
	Patience time.Duration
}

// Timing returns the times that suit a view. A poll usually takes at most trip, which is [fitness.PollTrip] unless the node stretches
// Raft's timeouts, and slow disks add diskAllowance to a commit.
func Timing(v *View, trip, diskAllowance time.Duration) Config {
	stretch := func(d time.Duration) time.Duration {
		return time.Duration(float64(d) * (trip.Seconds() / fitness.PollTrip.Seconds()))
	}

	c := Config{PollTimeout: trip, MaxContact: stretch(2 * PollSeldom), MinStable: time.Second, Confirm: trip + stretch(PollOften)}

	asked := cmp.Or(v.Leaving[v.Leader], v.Now)
	if v.Verdicts[v.Leader] == fitness.Slow || v.Now.Sub(asked) > successorPatience || v.needsSlowNode() {
		c = Config{PollTimeout: slowPoll, MaxContact: 3 * slowPoll, MinStable: PollOften, Confirm: 2 * slowPoll}
	}

	c.Confirm += diskAllowance
	c.Patience = 10*time.Second + 2*diskAllowance

	return c
}

// needsSlowNode reports whether a vote is free or about to be, while a nonvoter that is slow could take it.
func (v *View) needsSlowNode() (slow bool) {
	voters, staying := 0, 0

	for _, s := range v.Servers {
		_, leaves := v.Leaving[s.ID]
		slow = slow || (!s.Voter && !leaves && v.Verdicts[s.ID] == fitness.Slow)

		if s.Voter {
			voters++
		}

		if s.Voter && !leaves && v.Verdicts[s.ID] < fitness.Unreachable {
			staying++
		}
	}

	return slow && staying < v.Wanted && voters <= v.Wanted
}
