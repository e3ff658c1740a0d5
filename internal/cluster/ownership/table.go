package ownership

import (
	"maps"
	"slices"

	"github.com/segue-cluster/segue"
)

// Limits of a cluster. They bound the size of a snapshot.
const (
	MinShards     = 1
	MaxShards     = 4096
	MaxMembers    = 1024
	MaxRollouts   = 64  // kept in history, the oldest are dropped
	MaxLosses     = 256 // kept in history, the oldest are dropped
	MaxLossNames  = 64  // processes named in one loss
	MaxTextLen    = 512 // maximum length of a name, reason or address, in bytes
	MaxBatch      = MaxShards
	MaxVoters     = 5
	DefaultShards = 256
)

// ShardHash identifies the hash function of [segue.ShardOf]. It is recorded when a cluster forms.
const ShardHash = 1

// A Table is the replicated state. The zero Table is a cluster that has not
// been formed.
type Table struct {
	Cluster    string    // the cluster's name
	ID         ClusterID // zero until Genesis was applied
	Generation uint64    // first field of every fencing token
	Base       Base      // log position from which this generation was recovered
	Level      uint32    // commands up to this level may be proposed
	Index      uint64    // raft index of the last applied entry
	Expect     uint8     // number of nodes that formed the cluster
	Voters     uint8     // target number of voters; 0 means Expect

	// Shards is indexed by ShardID. Its length never changes after Genesis.
	Shards []Shard

	// Members holds the newest incarnation of every node that has not left.
	Members map[segue.NodeID]Member

	// Rollouts in the order of their revisions; only the last may be active.
	Rollouts []Rollout

	// Losses in the order of their indexes.
	Losses []Loss

	// Evicted summarizes, by shard, the losses that were dropped from Losses before they were accepted. Each node
	// derives it from the log, and no command depends on it. The map is replaced, never modified.
	Evicted map[segue.ShardID]LossSummary

	// FormerMirrors is derived and replaced like Evicted. See [Table.FormerMirrorOf].
	FormerMirrors map[segue.ShardID]FormerMirror

	// Quarantined holds the processes that are separated from their shards, at most [MaxQuarantined]. A record's
	// position never changes.
	Quarantined []Quarantined

	// Notes are in the order in which they were written. [Table.WriteTo] omits them; Raft snapshots carry them in
	// Snapshot.Past.
	Notes []Note

	// Profiles is set only in the leader's view, see [Table.WithProfiles]. It is not
	// replicated. A member that has reported no profile has no entry.
	Profiles map[segue.NodeID]Profile
	// Locations is set only in a view. It holds the zones and machines that nodes named in their handshakes, which a new leader
	// knows before it has their profiles.
	Locations map[segue.NodeID]Location
}

// A ClusterID is generated when a cluster forms and never changes.
type ClusterID [16]byte

// Shard is the replicated record of one shard. It is a plain value.
type Shard struct {
	Owner    segue.NodeID      `msgpack:"o"` // zero if unowned
	OwnerInc segue.Incarnation `msgpack:"oi"`

	// Assigned is the intended owner, or zero if no move is pending.
	Assigned segue.NodeID   `msgpack:"a"`
	Cause    Cause          `msgpack:"c"` // reason for the assignment
	Rollout  segue.Revision `msgpack:"r"` // rollout that made the assignment; 0 if none

	// AssignedMirror is the intended mirror, or zero for none. Until the leader assigns another, it may name a
	// node that has died or has become the owner.
	AssignedMirror segue.NodeID `msgpack:"am,omitempty"`

	// Invariant: Epoch only grows.
	Epoch segue.Epoch `msgpack:"e"`

	// LastSession is the newest session ever opened.
	// Invariant: it only grows.
	LastSession segue.SessionID `msgpack:"l"`
	// LastOutcome is how LastSession ended; OutcomeOpen while it is open.
	LastOutcome Outcome `msgpack:"lo"`

	Session Session `msgpack:"s"` // the open session, if Session.ID is not 0
	Mirror  Mirror  `msgpack:"m"` // the mirror in sync, if Mirror.Session is not 0
	Hold    Hold    `msgpack:"h"` // why the shard is held back, if Hold.Reason is not empty

	// Known is the former owner's process count, if the current owner took over through Recover.
	Known uint64 `msgpack:"k"`
	// Lost counts the processes with unknown addresses that were lost with dead owners. [AcceptLosses] and
	// ReportLoss.Reset clear it.
	Lost uint64 `msgpack:"x"`
	// Accepted is the index of the entry that accepted all earlier losses, or 0.
	Accepted uint64 `msgpack:"xa,omitempty"`
}

// Session is an open handoff session of a shard.
type Session struct {
	ID      segue.SessionID   `msgpack:"i"`
	From    segue.NodeID      `msgpack:"f"`
	FromInc segue.Incarnation `msgpack:"fi"`
	To      segue.NodeID      `msgpack:"t"`
	ToInc   segue.Incarnation `msgpack:"ti"`
	Bake    bool              `msgpack:"b"` // the source becomes the mirror on Commit
	Index   uint64            `msgpack:"x"` // index of the Open entry
	// Pair marks a pairing: on Commit, the target becomes the mirror, not the owner.
	Pair bool `msgpack:"c,omitempty"`
}

// Mirror is the node that follows the owner and can take over.
type Mirror struct {
	Node    segue.NodeID      `msgpack:"n"`
	Inc     segue.Incarnation `msgpack:"i"`
	Session segue.SessionID   `msgpack:"s"` // the session that created the mirror and still carries its updates
}

// Hold keeps a shard on its owner until it is lifted.
type Hold struct {
	Reason  string `msgpack:"r"`
	Process string `msgpack:"p"` // the process that caused it, if one did
	Index   uint64 `msgpack:"i"`
}

// Member is the newest incarnation of a node.
type Member struct {
	Node     segue.NodeID      `msgpack:"n"`
	Inc      segue.Incarnation `msgpack:"i"`
	Start    uint64            `msgpack:"s"` // start token: a random number that identifies this run
	Storage  Storage           `msgpack:"-"` // decoded from Start
	Name     string            `msgpack:"m"`
	Release  string            `msgpack:"r"`
	Addrs    Addrs             `msgpack:"a"`
	MaxLevel uint32            `msgpack:"l"`
	Host     string            `msgpack:"h"` // boot id of its machine, "" if unknown
	Hosting  bool              `msgpack:"p"` // may own shards; a keeper may not
	Durable  bool              `msgpack:"d"` // keeps its raft log on disk and may return
	Draining bool              `msgpack:"g"` // gives its shards away, receives none
	Fenced   bool              `msgpack:"f"` // can never hold a lease again

	// Suspended is set from the expiry of the member's lease until a Resume; meanwhile it gets no new lease.
	// Resumed is the index of its last Resume entry.
	Suspended bool   `msgpack:"u,omitempty"`
	Resumed   uint64 `msgpack:"v,omitempty"`
}

// Addrs are the addresses of a node, host:port each, "" if it has none.
type Addrs struct {
	Gossip  string `msgpack:"g"`
	Data    string `msgpack:"d"`
	Admin   string `msgpack:"a"`
	Gateway string `msgpack:"w"`
	Ops     string `msgpack:"o"`
}

// Loss records processes of a shard that were lost, because their only holder died or the store lost writes.
type Loss struct {
	Index   uint64            `msgpack:"i"`
	Shard   segue.ShardID     `msgpack:"s"`
	Node    segue.NodeID      `msgpack:"n"` // the node that held or wrote them; it may still be live
	Inc     segue.Incarnation `msgpack:"c"` // see [Loss.Holder] and [ReportLoss.Distinct]
	Count   uint64            `msgpack:"k"` // number of lost processes
	Names   []string          `msgpack:"p"` // some of their addresses, if known, or a description in parentheses
	Rollout segue.Revision    `msgpack:"r"` // 0 if none
	// Accepted is the index at which an operator accepted the loss, or 0.
	Accepted uint64 `msgpack:"a,omitempty"`
}

// New returns the table of a cluster that has not been formed.
func New() *Table { return &Table{Members: map[segue.NodeID]Member{}} }

// Formed reports whether Genesis was applied.
func (t *Table) Formed() bool { return len(t.Shards) > 0 }

// Live reports whether that incarnation of the node is the newest one and not
// fenced.
func (t *Table) Live(node segue.NodeID, inc segue.Incarnation) bool {
	m, ok := t.Members[node]

	return ok && m.Inc == inc && !m.Fenced
}

// Token returns the fencing token of work done for s by its owner outside of
// any session.
func (t *Table) Token(s segue.ShardID) segue.Token {
	return segue.Token{Generation: t.Generation, Epoch: t.Shards[s].Epoch}
}

// Heir returns the shard's other participant: the live target of its open session, or its live
// mirror.
func (t *Table) Heir(s segue.ShardID) (segue.NodeID, segue.Incarnation, bool) {
	row := t.At(s)

	switch {
	case row == nil:
	case row.Session.ID != 0 && t.Live(row.Session.To, row.Session.ToInc):
		return row.Session.To, row.Session.ToInc, true
	case row.Mirror.Session != 0 && t.Live(row.Mirror.Node, row.Mirror.Inc):
		return row.Mirror.Node, row.Mirror.Inc, true
	}

	return segue.NodeID{}, 0, false
}

// Recoverable returns a shard's heir if it may take over now: the owner is fenced, or is
// suspended and has an in-sync mirror.
func (t *Table) Recoverable(s segue.ShardID) (segue.NodeID, segue.Incarnation, bool) {
	heir, inc, ok := t.Heir(s)
	if !ok || !t.Serves(heir, inc) {
		return segue.NodeID{}, 0, false
	}

	row := t.At(s)

	return heir, inc, !t.Live(row.Owner, row.OwnerInc) || (row.Mirror.Session != 0 && !t.Serves(row.Owner, row.OwnerInc))
}

// Bakes reports whether a shard's owner should become its mirror after the handoff. That is so if the shard has an
// assigned mirror, so that a drain never leaves its only copy with the target, or if the rollout bakes and the owner stays. It is
// never so for a quarantined process, or a shard that a draining owner parks.
func (t *Table) Bakes(s segue.ShardID) bool {
	row := t.At(s)
	ro, ok := t.Rollout(row.Rollout)
	bake := ok && ro.Bake > 0 && !ro.Back() && row.Cause == CauseRollout

	if t.Members[row.Owner].Draining {
		return !row.AssignedMirror.IsZero() && t.Isolated(s) == nil && row.Cause != CauseStop
	}

	return (bake || !row.AssignedMirror.IsZero()) && t.Isolated(s) == nil
}

// Rollout returns the record of a revision.
func (t *Table) Rollout(r segue.Revision) (*Rollout, bool) {
	for i := range t.Rollouts {
		if t.Rollouts[i].Revision == r {
			return &t.Rollouts[i], true
		}
	}

	return nil, false
}

// Requested returns the rollout that a request has started.
func (t *Table) Requested(id string) (*Rollout, bool) {
	for i := range t.Rollouts {
		if t.Rollouts[i].Request == id {
			return &t.Rollouts[i], true
		}
	}

	return nil, false
}

// Active returns the rollout that has not ended, if there is one.
func (t *Table) Active() (*Rollout, bool) {
	if n := len(t.Rollouts); n > 0 && !t.Rollouts[n-1].Phase.Ended() {
		return &t.Rollouts[n-1], true
	}

	return nil, false
}

// Clone returns a deep copy, except that Profiles, Locations and the Names of each loss are shared and must not be modified.
func (t *Table) Clone() *Table {
	c := *t
	c.Shards = slices.Clone(t.Shards)
	c.Members = maps.Clone(t.Members)
	c.Rollouts = slices.Clone(t.Rollouts)

	for i := range c.Rollouts {
		c.Rollouts[i] = t.Rollouts[i].clone()
	}

	c.Losses = slices.Clone(t.Losses)
	c.Notes = slices.Clone(t.Notes)
	c.Quarantined = slices.Clone(t.Quarantined)

	return &c
}

// HasSoleHost reports whether at most one member hosts processes, so that no shard can have a mirror. Fenced members count too.
func (t *Table) HasSoleHost() bool {
	hosts := 0

	for _, m := range t.Members {
		if m.Hosting {
			hosts++
		}
	}

	return hosts <= 1
}

// LacksOwner reports whether the owner of some shard is fenced or suspended, or has restarted.
func (t *Table) LacksOwner() bool {
	return slices.ContainsFunc(t.Shards, func(s Shard) bool { return !t.Live(s.Owner, s.OwnerInc) || t.Members[s.Owner].Suspended })
}
