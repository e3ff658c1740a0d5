package succession

import (
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/shard/coverage"
)

// Evidence is what a leader knows beside the table. A new leader starts without most of it.
type Evidence struct {
	// Members describes the newest incarnation of each node.
	Members map[segue.NodeID]Member
	// Shards describes the orphaned shards: those whose owner is suspended, fenced or replaced by a newer
	// incarnation.
	Shards map[segue.ShardID]Shard
	// ReleaseWait is how long a shard in a shared store waits for a node of its owner's release, before it goes to
	// a release that was rolled back or may be too old to read it. It also limits the wait for a former mirror's offer.
	ReleaseWait time.Duration
}

// Member is the evidence about one incarnation.
type Member struct {
	// Expired is the reason why the member may be fenced, or empty.
	Expired string
	// Leased is set while the member holds a lease, and Heard if this leader has ever granted it one.
	Leased, Heard bool
	// Lapsed is set if the member has missed a renewal. It may be dead, although its lease has not expired.
	Lapsed bool
	// Offer is the offer that the member sent with its last lease renewal.
	Offer Offer

	// Behind holds the shards of which another member keeps a copy that is behind. Only [Aborts] reads it.
	Behind map[segue.ShardID]bool

	// Withdrawn is set once the member has stopped serving, to save its copies.
	Withdrawn bool
	// Crashed is set if the member is known to have exited without a checkpoint.
	Crashed bool
	// Checkpointed is set if the member has announced a checkpoint.
	Checkpointed bool
	// Reserved is set if an earlier [Decision] has determined that the member's shards wait for its return.
	Reserved bool
	// Abandoned is set if an operator has forced the member to leave.
	Abandoned bool

	// Gossiped is set if gossip knows this incarnation, and Stopping if gossip last saw it stopping.
	Gossiped, Stopping bool
	// Remembered is set if the incarnation was already a member when the leader's node started.
	Remembered bool
}

// mayHaveEnded reports whether the member may never serve again, although the table does not show that yet.
func (m *Member) mayHaveEnded() bool { return m.Lapsed || m.Withdrawn || m.Crashed || m.Expired != "" }

// An Offer lists the shards that a restarted node can resume from its disk.
type Offer struct {
	// Inc is the oldest former incarnation with shards to resume, [Unknown], or 0 for none.
	Inc segue.Incarnation
	// Shards are those that Inc owned, and some that the node has as a former mirror.
	Shards []segue.ShardID
	// Standings describes the owned copies, and all those of a former mirror.
	Standings map[segue.ShardID]coverage.Standing
}

// Unknown is the value of Offer.Inc while the node cannot tell yet which shards it has stored.
const Unknown segue.Incarnation = 1

// Shard is the evidence about one shard.
type Shard struct {
	// Storage is the storage type of the incarnation that owns the shard.
	Storage ownership.Storage
	// Processes is the last known count. It is 0 only if the shard is known to be empty.
	Processes uint64
	// Unused is set if the log shows that the shard never held a process.
	Unused bool
	// FormerMirror is the node that was its mirror when the owner last served, or zero.
	FormerMirror segue.NodeID

	// PartialMirror is set if a quarantined process has rejoined the shard since FormerMirror stopped mirroring it.
	PartialMirror bool

	// Orphaned is how long this leader has seen the owner fenced or superseded, and the former mirror unchanged.
	Orphaned time.Duration
	// ProfileFresh is set if the assigned mirror has reported its profile since the shard was orphaned.
	ProfileFresh bool
}
