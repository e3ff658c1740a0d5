package ownership

import (
	"github.com/segue-cluster/segue"
)

// A Type numbers the commands. The numbers are part of the wire format; only append new ones.
type Type uint8

// The command types, grouped by the command level that they require.
const (
	TypeGenesis Type = iota + 1 // level 1
	TypeJoin
	TypeLeave
	TypePlace
	TypeAssign
	TypeHold
	TypeUnhold
	TypeDrain
	TypeOpen
	TypeCommit
	TypeAbort
	TypeOutOfSync
	TypeFence
	TypeRecover
	TypeReassign
	TypeReportLoss
	TypeRolloutStart
	TypeRolloutAdvance
	TypeSetLevel

	TypeQuarantine // level 2

	TypeAssignMirror // level 3

	TypeSuspend // level 4
	TypeResume

	TypeAcceptLosses // level 6
)

// MaxLevel is the highest level of commands that this release understands.
const MaxLevel = 7

// A Command is one change of the table. Commands are plain values.
type Command interface {
	// Type returns the wire type of the command.
	Type() Type
}

// Genesis forms the cluster. It is the first command of a log.
type Genesis struct {
	Cluster    string    `msgpack:"c"`
	ID         ClusterID `msgpack:"i"`
	Generation uint64    `msgpack:"g"`
	Shards     uint32    `msgpack:"s"` // 1 to 4096
	Hash       uint8     `msgpack:"h"` // [ShardHash]
	Expect     uint8     `msgpack:"e"` // number of nodes that form the cluster
}

// Join makes a run of a node a member. The entry's index becomes its incarnation. A repeated
// Join keeps the incarnation; a new run of the same node supersedes and fences the previous
// one.
type Join struct {
	Node     segue.NodeID `msgpack:"n"`
	Start    uint64       `msgpack:"s"`
	Name     string       `msgpack:"m"`
	Release  string       `msgpack:"r"`
	Addrs    Addrs        `msgpack:"a"`
	MaxLevel uint32       `msgpack:"l"`
	Host     string       `msgpack:"h"`
	Hosting  bool         `msgpack:"p"`
	Durable  bool         `msgpack:"d"`
	// Voters is the new target number of voters, or 0 to keep it.
	Voters uint8 `msgpack:"w,omitempty"`
}

// Leave removes a node that owns nothing and has no open session.
type Leave struct {
	Node segue.NodeID      `msgpack:"n"`
	Inc  segue.Incarnation `msgpack:"i"`
}

// Place gives never-owned shards to a node, empty.
type Place struct {
	Shards []segue.ShardID   `msgpack:"s"`
	Node   segue.NodeID      `msgpack:"n"`
	Inc    segue.Incarnation `msgpack:"i"`
}

// Cause is the reason for an assignment. The numbers are part of the wire format; only append
// new ones.
type Cause uint8

// The causes of assignments.
const (
	CauseNone Cause = iota
	CauseRollout
	CauseDrain
	CauseOperator
	CauseStop // parks processes: their node is stopping, so they move even if the target cannot read them
)

// Assign sets the intended owners of shards.
type Assign struct {
	Moves   []Move         `msgpack:"m"`
	Cause   Cause          `msgpack:"c"`
	Rollout segue.Revision `msgpack:"r"`
}

// Move is one assignment. A zero To cancels an assignment.
type Move struct {
	Shard segue.ShardID `msgpack:"s"`
	To    segue.NodeID  `msgpack:"t"`
}

// HoldShards keeps shards where they are, whatever their assignment.
type HoldShards struct {
	Shards  []segue.ShardID `msgpack:"s"`
	Reason  string          `msgpack:"r"`
	Process string          `msgpack:"p"`
}

// Unhold lifts holds.
type Unhold struct {
	Shards []segue.ShardID `msgpack:"s"`
}

// Drain sets or clears a node's draining mark.
type Drain struct {
	Node segue.NodeID      `msgpack:"n"`
	Inc  segue.Incarnation `msgpack:"i"`
	On   bool              `msgpack:"o"`
}

// Open opens a handoff session over several shards of one owner.
type Open struct {
	Session segue.SessionID   `msgpack:"s"`
	From    segue.NodeID      `msgpack:"f"`
	FromInc segue.Incarnation `msgpack:"fi"`
	To      segue.NodeID      `msgpack:"t"`
	ToInc   segue.Incarnation `msgpack:"ti"`
	Bake    bool              `msgpack:"b"`
	Shards  []ShardEpoch      `msgpack:"h"`
	// Pair makes the session a pairing: the target becomes the mirror, not the owner. It needs [LevelMirrors].
	Pair bool `msgpack:"c,omitempty"`
}

// ShardEpoch is a shard with the epoch that the proposer saw.
type ShardEpoch struct {
	Shard segue.ShardID `msgpack:"s"`
	Epoch segue.Epoch   `msgpack:"e"`
}

// Commit makes the target of a session the owner or, in a pairing, the mirror. It is proposed once the target has
// every process of the shard.
type Commit struct {
	Session segue.SessionID `msgpack:"s"`
	Shards  []Tally         `msgpack:"h"`
	Pauses  []byte          `msgpack:"p"` // cutover pauses, encoded by package internal/base/histogram
	// Pacing counts, by rule name, how often the session adapted its speed to calls; see [Ledger]. It needs
	// [LevelPacing].
	Pacing map[string]uint64 `msgpack:"c,omitempty"`
}

// Tally totals the processes of one shard that a session moved. Source and target count them at cutover and get
// the same result.
type Tally struct {
	Shard     segue.ShardID `msgpack:"s"`
	Processes uint64        `msgpack:"p"`
	Bytes     uint64        `msgpack:"b"`
	Digest    segue.Digest  `msgpack:"d"`
}

// Abort ends a session; the source stays the owner.
type Abort struct {
	Session segue.SessionID `msgpack:"s"`
	Shards  []segue.ShardID `msgpack:"h"`
	Reason  string          `msgpack:"r"`
}

// OutOfSync ends a mirror. It is also the normal end of a bake.
type OutOfSync struct {
	Session segue.SessionID `msgpack:"s"`
	Shards  []segue.ShardID `msgpack:"h"`
}

// Fence permanently ends an incarnation. The leader proposes it when the lease has been
// expired for long enough or the death is confirmed.
type Fence struct {
	Node   segue.NodeID      `msgpack:"n"`
	Inc    segue.Incarnation `msgpack:"i"`
	Reason string            `msgpack:"r"`
}

// Recover makes a failed owner's heir, the mirror or the target of the open session, the new owner. The heir
// determines which processes it has when it applies the entry.
type Recover struct {
	Shard ShardEpoch        `msgpack:"s"`
	To    segue.NodeID      `msgpack:"t"`
	ToInc segue.Incarnation `msgpack:"ti"`
	Known uint64            `msgpack:"k"` // process count in the dead owner's last lease renewal
}

// Reassign gives a dead owner's shard, which no node has in memory, to a new owner. If Lost is not 0, it records a
// loss.
type Reassign struct {
	Shard ShardEpoch        `msgpack:"s"`
	To    segue.NodeID      `msgpack:"t"`
	ToInc segue.Incarnation `msgpack:"ti"`
	Lost  uint64            `msgpack:"l"` // process count in the owner's last lease renewal
}

// ReportLoss records the processes that a dead owner had and the new owner lacks. With Reset, it clears the
// shard's count of lost processes instead. Without Count, All and Reset, it is an announcement: an owner logs that
// its empty shard gets a first process, so that the leader knows that state is lost if this owner dies.
type ReportLoss struct {
	Shard ShardEpoch        `msgpack:"s"`
	Node  segue.NodeID      `msgpack:"n"` // the dead owner
	Inc   segue.Incarnation `msgpack:"i"`
	Count uint64            `msgpack:"c"`
	Names []string          `msgpack:"p"` // addresses of some of the lost processes
	// All is set if the new owner cannot name the lost processes. The count is then Recover.Known, and any process
	// that is absent from the shard may have been lost.
	All   bool `msgpack:"a"`
	Reset bool `msgpack:"r"` // forget the losses of the shard
}

// Announces reports whether c announces the first process of a shard.
func (c ReportLoss) Announces() bool { return c.Count == 0 && !c.All && !c.Reset }

// SetLevel allows commands of a higher level. It is refused while a member
// does not understand them.
type SetLevel struct {
	Level uint32 `msgpack:"l"`
}

// Type implements [Command].
func (Genesis) Type() Type { return TypeGenesis }

// Type implements [Command].
func (Join) Type() Type { return TypeJoin }

// Type implements [Command].
func (Leave) Type() Type { return TypeLeave }

// Type implements [Command].
func (Place) Type() Type { return TypePlace }

// Type implements [Command].
func (Assign) Type() Type { return TypeAssign }

// Type implements [Command].
func (HoldShards) Type() Type { return TypeHold }

// Type implements [Command].
func (Unhold) Type() Type { return TypeUnhold }

// Type implements [Command].
func (Drain) Type() Type { return TypeDrain }

// Type implements [Command].
func (Open) Type() Type { return TypeOpen }

// Type implements [Command].
func (Commit) Type() Type { return TypeCommit }

// Type implements [Command].
func (Abort) Type() Type { return TypeAbort }

// Type implements [Command].
func (OutOfSync) Type() Type { return TypeOutOfSync }

// Type implements [Command].
func (Fence) Type() Type { return TypeFence }

// Type implements [Command].
func (Recover) Type() Type { return TypeRecover }

// Type implements [Command].
func (Reassign) Type() Type { return TypeReassign }

// Type implements [Command].
func (ReportLoss) Type() Type { return TypeReportLoss }

// Type implements [Command].
func (RolloutStart) Type() Type { return TypeRolloutStart }

// Type implements [Command].
func (RolloutAdvance) Type() Type { return TypeRolloutAdvance }

// Type implements [Command].
func (SetLevel) Type() Type { return TypeSetLevel }

// String returns the name of the type as events and logs show it.
func (t Type) String() string {
	switch t {
	case TypeGenesis:
		return "genesis"
	case TypeJoin:
		return "join"
	case TypeLeave:
		return "leave"
	case TypePlace:
		return "place"
	case TypeAssign:
		return "assign"
	case TypeHold:
		return "hold"
	case TypeUnhold:
		return "unhold"
	case TypeDrain:
		return "drain"
	case TypeOpen:
		return "open"
	case TypeCommit:
		return "commit"
	case TypeAbort:
		return "abort"
	case TypeOutOfSync:
		return "out_of_sync"
	case TypeFence:
		return "fence"
	case TypeRecover:
		return "recover"
	case TypeReassign:
		return "reassign"
	case TypeReportLoss:
		return "report_loss"
	case TypeRolloutStart:
		return "rollout_start"
	case TypeRolloutAdvance:
		return "rollout_advance"
	case TypeSetLevel:
		return "set_level"
	case TypeQuarantine:
		return "quarantine"
	case TypeAssignMirror:
		return "assign_mirror"
	case TypeSuspend:
		return "suspend"
	case TypeResume:
		return "resume"
	case TypeAcceptLosses:
		return "accept_losses"
	}

	return "unknown"
}
