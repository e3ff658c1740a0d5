package handoff

import (
	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff/internal/frame"
	"github.com/segue-cluster/segue/handoff/internal/protocol"
	"github.com/segue-cluster/segue/handoff/internal/record"
	"github.com/segue-cluster/segue/internal/shard/view"
)

// Busy is a running turn. See [protocol.Busy].
type Busy = protocol.Busy

// The kinds of effects. Those that start work on the host carry an ID in [Effect].Turn, which the host returns
// with the outcome. Each is specified at [protocol.EffectKind].
const (
	EffectRun        = protocol.EffectRun
	EffectFreeze     = protocol.EffectFreeze
	EffectActivate   = protocol.EffectActivate
	EffectRestore    = protocol.EffectRestore
	EffectDrop       = protocol.EffectDrop
	EffectSend       = protocol.EffectSend
	EffectReply      = protocol.EffectReply
	EffectRefuse     = protocol.EffectRefuse
	EffectRedirect   = protocol.EffectRedirect
	EffectAbort      = protocol.EffectAbort
	EffectCommit     = protocol.EffectCommit
	EffectFlipping   = protocol.EffectFlipping
	EffectLost       = protocol.EffectLost
	EffectEnded      = protocol.EffectEnded
	EffectStill      = protocol.EffectStill
	EffectLater      = protocol.EffectLater
	EffectOutOfSync  = protocol.EffectOutOfSync
	EffectPieces     = protocol.EffectPieces
	EffectPiece      = protocol.EffectPiece
	EffectMerge      = protocol.EffectMerge
	EffectQuarantine = protocol.EffectQuarantine
	EffectAnnounce   = protocol.EffectAnnounce
	// EffectPack and EffectCheck are carried out through the [Packer].
	EffectPack  = protocol.EffectPack
	EffectCheck = protocol.EffectCheck
)

// A Ticket is the host's correlation ID for a waiting caller, or 0 for none.
type Ticket = protocol.Ticket

// An Effect is one action that a replica requests. See [protocol.Effect].
type Effect = protocol.Effect

// Effects collects the actions that a replica requests.
type Effects = protocol.Effects

// Frozen is the outcome of [EffectFreeze]. See [protocol.Frozen].
type Frozen = protocol.Frozen

// A FrameKind is the type of a session frame.
type FrameKind = frame.FrameKind

// The kinds of frames. Each comment names the sender: S is the source, T the target.
const (
	FrameHello    = frame.KindHello    // S: opens a session
	FrameWelcome  = frame.KindWelcome  // T: the session is in its log
	FrameRoster   = frame.KindRoster   // S: the processes that exist
	FrameFlip     = frame.KindFlip     // S: cuts a process over
	FrameActive   = frame.KindActive   // T: the process is active
	FrameNack     = frame.KindNack     // T: the process was rejected
	FrameForward  = frame.KindForward  // S: a request to run
	FrameResult   = frame.KindResult   // T: the reply and the resulting state
	FrameFinal    = frame.KindFinal    // T as owner: the reply to a forwarded request that ran after the commit
	FrameDeath    = frame.KindDeath    // S: a process ended before its cutover
	FrameBirth    = frame.KindBirth    // S: a process was created before its cutover
	FrameClose    = frame.KindClose    // T: it is now the owner
	FrameMirror   = frame.KindMirror   // owner to mirror: the state after a turn
	FrameConfirm  = frame.KindConfirm  // mirror to owner: the state is stored
	FrameSwapBack = frame.KindSwapBack // S to its mirror: take the process over from the mirrored copy
	FramePiece    = frame.KindPiece    // S: some entries of a process, before its cutover
	FrameCredit   = frame.KindCredit   // T: a chunk was applied
	FrameBlock    = frame.KindBlock    // S: copies of idle processes
	FrameChecked  = frame.KindChecked  // T: the block was converted and checked
	FrameTake     = frame.KindTake     // S: cuts the members of a block over
	FrameTaken    = frame.KindTaken    // T: the members of the block are active
)

// A Frame is one message of a session about one shard. See [frame.Frame].
type Frame = frame.Frame

// A Kept is a checkpointed process. See [protocol.Kept].
type Kept = protocol.Kept

// PieceMemory returns an empty buffer for a chunk.
func PieceMemory() []byte { return record.PieceMemory() }

// FreePiece recycles the buffer of a chunk that is no longer referenced.
func FreePiece(b []byte) { record.FreePiece(b) }

// FreeRecord recycles the buffer of a record that is no longer referenced.
func FreeRecord(b []byte) { record.FreeRecord(b) }

// MinPatched is the size of a record from which only its changes are sent or stored, in bytes.
const MinPatched = record.MinPatched

// PatchWindow is how long a sender keeps using a record as the previous one against which a patch is computed.
const PatchWindow = record.PatchWindow

// A Record is a process in the form in which it is sent and stored, with everything that
// another node needs to continue it. See [record.Record].
type Record = record.Record

// ChainPiece extends the hash of a sequence of chunks by one chunk. The hash of the empty
// sequence is zero.
func ChainPiece(before segue.Digest, piece []byte) segue.Digest {
	return record.ChainPiece(before, piece)
}

// A Timer is a message that a process sends to itself later. See [record.Timer].
type Timer = record.Timer

// An Outgoing is a message to another process that was not acknowledged yet. See [record.Outgoing].
type Outgoing = record.Outgoing

// ExtDeadLetters is the entry of [Record].Ext in which the host keeps a process's undeliverable messages. Like the
// outbox, they remain after the process has ended. The entry's name is part of the wire format.
const ExtDeadLetters = record.ExtDeadLetters

// ExtPoisoned is the entry of [Record].Ext that says why a process is poisoned. See [record.ExtPoisoned].
const ExtPoisoned = record.ExtPoisoned

// A Replica is the pure state machine of one node's role in one shard, with the modes of all
// its processes. See [protocol.Replica].
type Replica = protocol.Replica

// A StuckTurn is a long-running turn that keeps a process from leaving its owner. See [protocol.StuckTurn].
type StuckTurn = protocol.StuckTurn

// Retention is the minimum time for which a completed request is remembered, and the age
// beyond which an unknown request is rejected.
const Retention = record.Retention

// IDRetention is the minimum time for which the request ID of a caller is remembered.
const IDRetention = record.IDRetention

// Limits bound the memory that one process uses for its clients. See [record.Limits].
type Limits = record.Limits

// An Entry is a client's last executed request. See [record.Entry].
type Entry = record.Entry

// A Table remembers the last executed request of each recent client of one process, so that a retry takes effect
// once. See [record.Table].
type Table = record.Table

// NewTable returns a table of entries. It retains the slice.
func NewTable(entries []Entry) Table { return record.NewTable(entries) }

// Activated is the outcome of [EffectActivate]. See [protocol.Activated].
type Activated = protocol.Activated

// Ran is the outcome of a turn. See [protocol.Ran].
type Ran = protocol.Ran

// A Peer is one incarnation of a node. See [view.Peer].
type Peer = view.Peer

// A ClientID identifies a client session. It has at most one request in flight per process,
// and numbers its requests to each process from 1.
type ClientID = record.ClientID

// The first bytes of the [ClientID] that a host makes. The values are part of the wire format.
const (
	ClientLane = record.ClientLane // a node's client session
	ClientOnce = record.ClientOnce // a request ID: a client with one request
	ClientCopy = record.ClientCopy // a local reader of the state; never sent to another node
)

// A Codec says how the bytes of a body or a state are encoded.
type Codec = record.Codec

// The codecs.
const (
	CodecNone    = record.CodecNone    // no bytes: an absent state, an empty body
	CodecMsgpack = record.CodecMsgpack // msgpack, in the accompanying schema version
	CodecJSON    = record.CodecJSON    // JSON, as a gateway received it
	CodecLost    = record.CodecLost    // no bytes: the state was lost with its node
)

// A Body is a message, a reply or a timer's payload. It has its own versioned schema, like a
// state. See [record.Body].
type Body = record.Body

// MessageReset names the bodyless request that recreates a process, even if its state is lost,
// unreadable or poisoned. The host implements it.
const MessageReset = record.MessageReset

// A Request asks a process for one turn. See [record.Request].
type Request = record.Request

// A Reply is the outcome of a turn. See [record.Reply].
type Reply = record.Reply

// A Sealed is an encoded record. See [record.Sealed].
type Sealed = record.Sealed

// A Mode is a node's role for one process.
type Mode = protocol.Mode

// The modes in which a host runs turns.
const (
	Local = protocol.Local // executes as owner
	Exec  = protocol.Exec  // target: executes for the source
)

// A Role is a node's role for one shard.
type Role = protocol.Role

// The roles. Opening to Forwarding belong to a source, and Ready and Executing to a target. Mirroring belongs to a
// former source in a bake, or to the target of a pairing.
const (
	Idle       = protocol.Idle       // does not have the shard, and redirects requests
	Owner      = protocol.Owner      // serves, no session
	Opening    = protocol.Opening    // has proposed a session, and still serves
	Flipping   = protocol.Flipping   // cuts processes over one by one
	Committing = protocol.Committing // everything is delegated, Commit proposed
	Aborting   = protocol.Aborting   // Abort proposed
	Forwarding = protocol.Forwarding // handed the shard off, forwards requests that still arrive
	Ready      = protocol.Ready      // accepted a session, waits for processes
	Executing  = protocol.Executing  // runs the processes that were cut over, replies only to the source
	Mirroring  = protocol.Mirroring  // stores the owner's writes
)

// A Moment is the state of a node's clock and lease at an event. See [protocol.Moment].
type Moment = protocol.Moment

// A Session is one run of the handoff protocol for a shard. See [view.Session].
type Session = view.Session
