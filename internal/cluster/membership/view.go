package membership

import (
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/cluster/gossip"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
)

// A View is one node's information about the cluster's nodes.
type View struct {
	Now time.Time

	// Table is the node's ownership table. It is required, and is not modified.
	Table *ownership.Table
	// Gossip has a record for each run of a node that gossip knows.
	Gossip []gossip.Member
	// Troubles counts, by name, how often a node failed or was suspected lately;
	// see [gossip.Gossip.Troubles].
	Troubles map[segue.NodeName]int

	// Relayed are the nodes that this one reaches only through others.
	Relayed []segue.NodeID

	// Voters says of each node in raft's configuration whether it votes.
	Voters map[segue.NodeID]bool
	Leader segue.NodeID // the leader as known to this node; zero for none

	// Leases is the leader's report on the members that are not fenced, or nil. FenceAfter is
	// how long it waits for an unresponsive one.
	Leases     map[segue.NodeID]Lease
	FenceAfter time.Duration
}

// A Lease is what the leader knows of a member.
type Lease struct {
	Runs   bool
	Silent time.Duration // time since the last contact
	// Awaited is set if the member's shards will be reserved for it when it is fenced.
	Awaited bool
}

// A Member is the merged view of one node.
type Member struct {
	Node     segue.NodeID
	Name     segue.NodeName
	Inc      segue.Incarnation // 0 if the node is not in the table
	Release  string
	Addrs    ownership.Addrs
	Host     string
	Hosting  bool
	Draining bool
	Fenced   bool
	Awaited  bool              // has stopped, and its shards wait for it without a time limit
	Profile  ownership.Profile // zero if the leader reported none

	Gossip gossip.Status // 0 if gossip does not know the node
	Since  time.Time     // when the gossip status last changed
	Raft   Role
	Lease  *Lease // nil if the leader reported none
	// GivenUpIn is the time until the leader fences a node without a lease.
	GivenUpIn time.Duration

	Shards   int // number of shards owned
	Arriving int // number of shards assigned to the node but not yet owned

	Flags []Flag // the most urgent first
}

// Status returns the gossip status, "fenced", or "unknown" if gossip does not know the node.
func (m *Member) Status() string {
	if m.Fenced {
		return "fenced"
	}

	return m.Gossip.String()
}

// State summarizes the member: the code of the most urgent flag, or else joining, leaving,
// draining or ok.
func (m *Member) State() string {
	switch {
	case len(m.Flags) > 0:
		return string(m.Flags[0].Code)
	case m.Gossip == gossip.StatusLeaving, m.Gossip == gossip.StatusLeft:
		return "leaving"
	case m.Inc == 0:
		return "joining"
	case m.Draining:
		return "draining"
	}

	return "ok"
}

// A Role is a node's part in raft.
type Role string

// The roles. Nodes with RoleNone and RoleObserver are not in raft's configuration; an
// observer receives the log from a node that is.
const (
	RoleNone     Role = "none"
	RoleObserver Role = "observer"
	RoleNonvoter Role = "nonvoter"
	RoleVoter    Role = "voter"
	RoleLeader   Role = "leader"
)

// Votes reports whether a node with this role votes.
func (r Role) Votes() bool { return r == RoleVoter || r == RoleLeader }
