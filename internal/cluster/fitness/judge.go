package fitness

import (
	"cmp"
	"time"

	"github.com/segue-cluster/segue"
)

// The durations that count as slow, in ascending order. A [Survey] only reports, and names parts from lower floors.
const (
	// PollTrip limits a leader's poll. Three misses must expose a dead voter before Raft's leader lease ends.
	PollTrip = 150 * time.Millisecond
	// QuickTrip is the longest round trip that shows a healthy link.
	QuickTrip = sickTrip / contrast
	// SlowTrip is a round trip that incriminates one of its ends.
	SlowTrip = 500 * time.Millisecond
	// QuickWrite is the longest write that shows a healthy disk.
	QuickWrite = sickLag / contrast

	sickTrip = 800 * time.Millisecond // a node's own round trips, with which its confirmations are about to time out
	sickLag  = 3 * time.Second        // the age of a store's oldest unsynced write

	// How many times faster the others must be. Without that difference the whole cluster is slow, and a failover
	// would only add to its work.
	contrast = 4
)

// RecoverFor is how long a sick node must seem healthy, and how long an owner prefers other nodes to a mirror that it has dropped.
const RecoverFor = 10 * time.Second

// A Judge holds what one node has observed of itself and of the others. It is not safe for concurrent use. The tables that its
// methods take must tell which failure domains the members share, and which members are sick.
type Judge struct {
	self segue.NodeID

	evidence history
	trips    tripLog
	own      diagnosis // of this node's examinations
	shared   diagnosis // of another node on this machine
	machine  string    // the fault that the latest examination found in the links of the whole machine

	links     map[segue.NodeID]link // as the polls have shown them, while this node leads
	failing   bool                  // the polls of most other machines fail although those run
	inquiries map[segue.NodeID]inquiry
}

// A diagnosis says why a node is sick, and when that was last seen.
type diagnosis struct {
	why string
	at  time.Time
}

// NewJudge returns the judge of a node.
func NewJudge(self segue.NodeID) *Judge {
	return &Judge{self: self, inquiries: map[segue.NodeID]inquiry{}}
}

// Sickness returns why this node is sick, or "".
func (j *Judge) Sickness(now time.Time) string {
	if now.Sub(j.shared.at) < RecoverFor {
		return cmp.Or(j.own.why, j.shared.why)
	}

	return j.own.why
}

// doubtsOwnLinks reports whether this node's links may be at fault, on less evidence than a diagnosis needs.
func (j *Judge) doubtsOwnLinks(now time.Time) bool { return j.failing || j.trips.suspicious(now) }
