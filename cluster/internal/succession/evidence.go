package succession

import (
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/cluster/ownership"
)

// Evidence is what a leader knows beside the table. A new leader starts without most of it.
type Evidence struct {
	// Members describes the newest incarnation of each node.
	Members map[segue.NodeID]Member
	// Shards describes the shards whose owner may not serve.
	Shards map[segue.ShardID]Shard
	// ReleaseWait is how long a shard in a shared store waits for a node of the right release.
	ReleaseWait time.Duration
}

// Member is the evidence about one incarnation.
type Member struct {
	// Expired says why it may be fenced, or is empty.
	Expired string
	// Leased is set while it holds a lease, and Heard if this leader has ever granted it one.
	Leased, Heard bool
	// Offer is from its last lease renewal.
	Offer Offer

	// Crashed: it is known to have ended without a checkpoint.
	Crashed bool
	// Checkpointed: it has announced a checkpoint.
	Checkpointed bool
	// Reserved: an earlier [Decision] has reserved its shards.
	Reserved bool
	// Abandoned: an operator has given it up.
	Abandoned bool

	// Gossiped is set if gossip knows this start, and Stopping if it was last seen stopping.
	Gossiped, Stopping bool
	// Remembered: it was a member already when the leader's node started.
	Remembered bool
}

// An Offer lists the shards that a restarted node can resume from its disk.
type Offer struct {
	// Inc is the oldest former incarnation with shards to resume, [Unknown], or 0 for none.
	Inc segue.Incarnation
	// Shards are those that Inc owned, and those that the node has as a former mirror.
	Shards []segue.ShardID
}

// Unknown is the incarnation of an [Offer] whose node cannot tell yet what it has stored.
const Unknown segue.Incarnation = 1

// Shard is the evidence about one shard.
type Shard struct {
	// Storage is that of the incarnation that owns it.
	Storage ownership.Storage
	// Processes is the last known count. It is 0 only if the shard is known to be empty.
	Processes uint64
	// Unused: the log shows that it never held a process.
	Unused bool
	// FormerMirror is the node that was its mirror when the owner last served, or zero.
	FormerMirror segue.NodeID

	// Orphaned is how long this leader has seen the owner fenced or superseded.
	Orphaned time.Duration
	// ProfileFresh: the assigned mirror has reported its profile since then.
	ProfileFresh bool
}
