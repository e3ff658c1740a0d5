package voters

import (
	"cmp"
	"slices"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/cluster/fitness"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
)

// A Server is a node in raft's configuration.
type Server struct {
	ID    segue.NodeID
	Voter bool
}

// A View is the leader's information about the cluster. All times are from its clock.
type View struct {
	Now    time.Time
	Leader segue.NodeID // this node
	Term   uint64       // the leader's term

	// Servers is the newest configuration, committed or not, and ConfigIndex the
	// index of its entry. Commit is the leader's commit index.
	Servers     []Server
	ConfigIndex uint64
	Commit      uint64
	// Changed is when the leader wrote that configuration, or when it began to
	// lead, if that was later.
	Changed time.Time

	// Table is the leader's copy. Required. It is only read.
	Table *ownership.Table
	// Progress holds the poll results of the other nodes in the configuration, including voters. A node that was
	// not polled has no entry.
	Progress map[segue.NodeID]Progress
	// Verdicts says how well the leader reaches those nodes, and whether its own links are in doubt.
	Verdicts map[segue.NodeID]fitness.Verdict
	// Joining holds the nodes whose Join may be on its way into the table. They enter the configuration first.
	Joining map[segue.NodeID]bool
	// Leaving holds the nodes that asked to leave, with the time of their first request to this leader. Keep an
	// entry until the node is gone from the table; otherwise [Config.Next] adds the node to the configuration
	// again.
	Leaving map[segue.NodeID]time.Time
	// Wanted is the number of voters: 1, 3 or 5. An even number counts as the odd
	// one below it, and less than 1 as 1. See [Wanted].
	Wanted int
	// Standbys is the number of nonvoters to keep; see [Standbys]. It must be positive.
	Standbys int
}

// Wanted returns the target number of voters, rounded down to 1, 3 or 5. It is the number most recently configured
// by a joining node, or else the number of nodes that formed the cluster. If that is one and grow is set, it is three
// while the cluster has as many members.
func Wanted(t *ownership.Table, grow bool) int {
	const tolerant = 3 // the fewest voters that survive a failure

	n := cmp.Or(t.Voters, t.Expect)
	if grow && t.Voters == 0 && len(t.Members) >= tolerant {
		n = max(n, tolerant)
	}

	return odd(min(int(n), ownership.MaxVoters))
}

// Poll returns the nodes to poll frequently: the voters, the leaving nodes, and the next
// candidates for promotion. All others need only occasional polls, to detect unresponsive
// ones.
func (c Config) Poll(v *View, spare int) []segue.NodeID {
	k := c.planner(v)
	slices.SortStableFunc(k.others, func(a, b nodeState) int { return first(!a.silent, !b.silent) })

	var ids []segue.NodeID

	for _, nodeStates := range [][]nodeState{k.voters, k.others} {
		for i := range nodeStates {
			x := &nodeStates[i]
			_, leaves := v.Leaving[x.id]

			switch {
			case x.voter || leaves:
			case spare == 0 || x.fate != stays:
				continue
			default:
				spare--
			}

			if x.id != v.Leader {
				ids = append(ids, x.id)
			}
		}
	}

	return ids
}

// odd returns the largest odd number that is not above n, at least 1.
func odd(n int) int { return max(1, n-(n+1)%2) }

func quorum(voters int) int { return voters/2 + 1 }

// Progress is a node's own report of its replication progress. The leader polls it, because
// the Raft library does not expose it.
type Progress struct {
	Heard  time.Time // when the node answered last; zero: never
	Missed int       // polls without an answer since then

	// These fields are from the last answer.
	Commit  uint64        // the leader's commit index when it asked
	Applied uint64        // index of the last entry that the node has applied
	Contact time.Duration // time since the node's last Raft contact with the leader
	Term    uint64        // the node's current term

	// Stable is the time since which the node has followed the leader continuously, or zero if it is not
	// following. [Config.Answered] and [Config.Unanswered] maintain it.
	Stable time.Time
}

// Answered returns a node's progress after a response. Missed and Stable are derived from the
// previous progress.
func (c Config) Answered(before, answer Progress) Progress {
	answer.Missed, answer.Stable = 0, time.Time{}

	if !c.follows(answer) {
		return answer
	}

	answer.Stable = answer.Heard
	if broken := answer.Heard.Sub(before.Heard) >= c.MaxContact || before.Term != answer.Term; !broken && !before.Stable.IsZero() {
		answer.Stable = before.Stable
	}

	return answer
}

// Unanswered returns a node's progress after a poll that timed out.
func (c Config) Unanswered(before Progress) Progress {
	before.Missed++
	before.Stable = time.Time{}

	return before
}

// follows reports whether the node was within maxLag and MaxContact at its last answer.
func (c Config) follows(p Progress) bool {
	lag := uint64(0)
	if p.Commit > p.Applied {
		lag = p.Commit - p.Applied
	}

	return !p.Heard.IsZero() && lag < maxLag && p.Contact < c.MaxContact
}
