package protocol

import (
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff/internal/record"
	"github.com/segue-cluster/segue/internal/shard/coverage"
	"github.com/segue-cluster/segue/internal/shard/disposal"
	"github.com/segue-cluster/segue/internal/shard/view"
)

// A Durability says whether the turns of a kind are stored, and whether replies wait for that.
type Durability uint8

// The levels, from weakest to strongest. The numbers are part of the wire format.
const (
	Volatile Durability = iota // only the existence of a process is stored, so that its loss is reported
	Async                      // replies wait only while the store lags by more than [Storage].Bound, or a wanted mirror is missing
	Sync                       // replies wait for the store
)

// Storage describes the store of a node. Its functions must not block.
type Storage struct {
	// Shared is set if all nodes use the same store. Only a shard's owner then writes.
	Shared bool
	// Bound limits the age of the oldest unsynced write at which an [Async] turn is acknowledged.
	Bound time.Duration
	// Durability returns the level of a kind.
	Durability func(kind string) Durability
	// Mirrored reports whether a kind asks for a mirror. It is required if a kind is [Async].
	Mirrored func(kind string) bool
	// Stores reports whether a peer has the same type of store as this node, embedded or shared.
	Stores func(peer view.Peer) bool
	// Differs reports whether a peer has a store of the other type. It may be nil.
	Differs func(peer view.Peer) bool
	// Inherits reports whether this node can append updates to the records of a kind that a peer wrote to the
	// shared store, without rewriting them first.
	Inherits func(peer view.Peer, kind string) bool
	// Downgrades reports whether a peer has an older version of anything that a process of a kind can hold.
	Downgrades func(peer view.Peer, kind string) bool
	// AdaptReplies returns cached replies in versions that a peer can read. It does not modify its
	// argument, and may be nil.
	AdaptReplies func(peer view.Peer, process segue.Address, table []record.Entry) []record.Entry
	// KeepsPassive reports whether a peer shares this store, and can take over the passive processes of a kind as
	// they are stored. It is required if Shared and Fetch are set.
	KeepsPassive func(peer view.Peer, kind string) bool
	// Fetch starts to read passive processes. If it is nil, all processes stay in memory.
	Fetch func(f Fetch)
	// Verify starts to check the stored copy of a mirror for a swap, which waits for [Verified]. It may be nil.
	Verify func(shard segue.ShardID, session segue.SessionID)

	// Covers is set if the store supports [WriteCoverage].
	Covers bool
}

// A WriteOp is the type of a [Write].
type WriteOp uint8

// The operations on a store. The entries of one process form a [record.Chain].
const (
	// WriteSnapshot replaces the chain of Process with Data.
	WriteSnapshot WriteOp = iota + 1
	// WriteUpdate appends Data, which holds version Ver, to the chain of Process.
	WriteUpdate
	// WritePiece stores a chunk of Process, with sequence number Turn. A later snapshot with the same Session
	// builds on it.
	WritePiece
	// WriteDelete removes Process.
	WriteDelete
	// WriteClear removes the shard and its markers, except for the processes in Keep.
	WriteClear
	// WriteIncomplete marks the stored shard as partial.
	WriteIncomplete
	// WriteComplete marks it as holding every acknowledged write.
	WriteComplete
	// WriteUnsynced marks it as possibly lacking acknowledged [Async] writes.
	WriteUnsynced
	// WriteSettled removes that mark.
	WriteSettled
	// WriteClaim makes the store reject writes of former owners. From, if set, is the former owner on whose stored
	// writes this node relies.
	WriteClaim
	// WriteLoad is WriteClaim, after which the shard is read and passed to [Replica.Loaded] with
	// Turn. If Process is set, only that process is read. A node's own store is read if From is an earlier
	// incarnation of the node, or an owner that it mirrored; otherwise it is cleared as by WriteClear. From is the
	// running incarnation when the load is part of rewriting the shard after a rewind.
	WriteLoad
	// WriteCoverage stores Coverage, for the shard or for the quarantined Process. WriteClear removes that of the shard.
	WriteCoverage
)

// A wait says which outputs, such as replies and confirmations, are held until a write is synced.
type wait uint8

const (
	waitNone    wait = iota
	waitLagging      // like waitProcess, but only if the store lags by more than [Storage].Bound
	waitProcess      // the outputs of the written process
	waitPending      // the outputs of each process that has an earlier write which is not synced yet
	waitShard        // the outputs of the whole shard
)

// A Write is one change to the store. A shard's writes take effect in order, and those of one event
// atomically.
type Write struct {
	Op    WriteOp
	Seq   uint64        // set by the [Barrier]
	Shard segue.ShardID // the shard whose ownership permits the write
	Home  segue.ShardID // the shard whose keys are written, which differs for a quarantined process; set by the driver
	Epoch segue.Epoch

	// Position is the replica's position. An embedded store saves it with each change of a process, and with the marker.
	Position coverage.Position

	Process segue.Address
	Ver     uint64
	Data    []byte // owned by the receiver
	At      int64  // when the record in Data was made, by the node's clock
	// Trim is set on a snapshot or a delete if the chain may have more than one entry.
	Trim bool
	// Delta is set on an update that has only the changed entries of the state's containers.
	Delta bool
	// Discards is set on a [WriteDelete] that only gives up this node's copy of a quarantined process, which has not ended.
	Discards bool
	// Proof permits a [WriteDelete] with Discards, a [WriteClear] or a [WriteLoad] to delete the stored copy. Without it,
	// the journal must obtain one.
	Proof disposal.Proof
	// Removes is about how many processes a [WriteClear] deletes.
	Removes uint32
	// Session is set on a chunk, and on the snapshot that follows chunks.
	Session segue.SessionID
	Turn    uint64
	Keep    []segue.Address
	From    view.Peer

	Coverage *coverage.Coverage

	wait wait
}

// Deferrable reports whether the write may be delayed by a fraction of [Storage].Bound.
func (w *Write) Deferrable() bool {
	return w.wait == waitLagging || w.Op == WriteDelete || w.Op == WriteCoverage
}

// A Stored is a process that was read from the store.
type Stored struct {
	Process segue.Address
	Record  record.Sealed // self-contained; without bytes if the process was volatile or is damaged
	Table   record.Table
	// Trim is set if the chain has more than one entry.
	Trim bool
	// Gap is set if the chain lacks a version. Record is the state before it, and later writes are lost.
	Gap bool

	// Ended is set if the record holds only the replies of a process that no longer exists.
	Ended bool
	// Outdated is set if the record should be rewritten in the current schema version.
	Outdated bool
	// Dormant is set if the process may stay passive when its shard is loaded.
	Dormant bool
	// Idle is how long it had been unused when its last owner stopped, 0 if unknown.
	Idle time.Duration
}

// A Marker is what a store knows about its copy of a shard.
type Marker uint8

// The markers. The numbers are stored.
const (
	MarkerAbsent Marker = iota
	MarkerIncomplete
	MarkerComplete
)

// Loaded is the outcome of [WriteLoad].
type Loaded struct {
	Turn      uint64
	Processes []Stored
	Marker    Marker
	Unsynced  bool // see [WriteUnsynced]
	Rewound   bool // the store lacks writes that it confirmed to a former owner

	Coverage coverage.Coverage // as last stored; zero if a node that stores no coverage may have written since
	Skipped  []segue.Address   // the processes that the load left out, from Write.Keep
}
