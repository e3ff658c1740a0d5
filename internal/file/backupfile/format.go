// Package backupfile reads and writes backups as streams.
//
// A backup is the 8 bytes "SEGUEBAK", a format version of 2 bytes, and frames. A frame is its type
// (1 byte), the length of its payload (4 bytes), the payload, and the CRC-32C of those three. Numbers are
// big endian. The frames are a header, any number of processes in no order, and a trailer with the SHA-256
// of all bytes before it.
package backupfile

import (
	"errors"
	"hash/crc32"
	"slices"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/shard/coverage"
)

// MediaType is the content type of a backup.
const MediaType = "application/vnd.segue.backup"

// Version is the format that this package writes, and the newest that it reads.
const Version = 1

const (
	magic     = "SEGUEBAK"
	frameHead = 5
)

// The frame types are part of the format.
const (
	frameHeader  = 'H' // a Header in JSON
	frameProcess = 'P' // condition (1 byte), length of the address (2 bytes), address, record
	frameTrailer = 'T' // SHA-256
	frameFailure = 'F' // why the backup ends here; never part of a finished file
)

var (
	// ErrDamaged means that the input is not a backup, is truncated or has been altered.
	ErrDamaged = errors.New("the backup is damaged")
	// ErrVersion means that the backup has a newer format.
	ErrVersion = errors.New("the backup was written by a newer version of Segue; restore it with that version")
)

// A FailureError is read in place of the trailer if the writer could not complete the backup.
type FailureError struct{ Reason []byte }

// Error implements error.
func (*FailureError) Error() string {
	return "the backup failed while it was written and is incomplete"
}

// Unwrap returns [ErrDamaged].
func (*FailureError) Unwrap() error { return ErrDamaged }

// A Header describes the origin of a backup.
type Header struct {
	ID       string    `json:"id"`
	Cluster  string    `json:"cluster"`
	Releases []string  `json:"releases"` // the releases that owned shards
	Started  time.Time `json:"started"`
	Expected uint64    `json:"expected"` // estimate of the number of processes, for progress
	// Losses are the shards whose lost processes the backup lacks.
	Losses []Loss `json:"losses,omitempty"`
	// Retained is set if the file is a copy that a node has kept of some shards.
	Retained Retained `json:"retained,omitzero"`
	// ClusterID is empty in a retained copy, and in the files of Segue 0.6.0.
	ClusterID string `json:"cluster_id,omitempty"`
	// Occasion is set if the cluster took the backup by itself, and Scope if that backup has only some processes.
	Occasion Occasion `json:"occasion,omitzero"`
	Scope    Scope    `json:"scope,omitzero"`
}

// An Occasion says why a cluster takes a backup. It is also part of the wire format.
type Occasion struct {
	Reason  string         `json:"reason" msgpack:"w"`
	Rollout segue.Revision `json:"rollout,omitempty" msgpack:"r"` // the rollout that is about to start
	To      string         `json:"to,omitempty" msgpack:"t"`      // its release
}

// A Scope selects the processes that match any of its patterns, or all if it has none. It is also part of the wire format.
type Scope struct {
	Keys     []string `json:"keys,omitempty" msgpack:"k"`     // KIND/KEY
	Prefixes []string `json:"prefixes,omitempty" msgpack:"p"` // KIND/PREFIX
	Kinds    []string `json:"kinds,omitempty" msgpack:"n"`
}

// All reports whether the scope has no pattern.
func (s *Scope) All() bool { return len(s.Keys)+len(s.Prefixes)+len(s.Kinds) == 0 }

// Lossy reports whether the cluster had lost more than its last async writes.
func (h *Header) Lossy() bool {
	return slices.ContainsFunc(h.Losses, func(l Loss) bool { return !l.onlyAsync() })
}

// Retained holds the facts that a node needs to decide when a retained copy may be deleted.
type Retained struct {
	Cluster    [16]byte        `json:"cluster"`
	Generation uint64          `json:"generation"`
	Index      uint64          `json:"index"` // the index of the Raft log when the file was written
	Shards     []RetainedShard `json:"shards"`
	// Source and Incarnation say where the copy was, and which incarnation held it. Segue 0.5.0 omits them.
	Source      string `json:"source,omitempty"`
	Incarnation uint64 `json:"incarnation,omitempty"`
}

// A RetainedShard is a home shard with processes in a retained copy.
type RetainedShard struct {
	Shard   segue.ShardID `json:"shard"`
	Since   uint64        `json:"since"`             // losses recorded up to this Raft index do not concern the copy
	Durable bool          `json:"durable,omitempty"` // it was complete in a store
	// Position is the last write that the copy has. It is unknown in the files of Segue 0.5.0.
	Position coverage.Position `json:"position,omitzero"`
	// Ahead is set if the shard resumed from an earlier position without a loss record. Only an operator discards such a copy.
	Ahead bool `json:"ahead,omitempty"`
}

// A Loss lists the processes that one shard had lost when the backup began, if no operator had accepted that loss.
type Loss struct {
	Shard     segue.ShardID `json:"shard"`
	Count     uint64        `json:"count"`
	Processes []string      `json:"processes,omitempty"` // the known addresses; may be incomplete
}

// onlyAsync reports whether the loss is no more than the last async writes before a crash.
func (l *Loss) onlyAsync() bool {
	return len(l.Processes) > 0 && l.Count <= uint64(len(l.Processes)) && !slices.ContainsFunc(l.Processes, coverage.BeyondAsync)
}

// A Condition is the state in which a process was saved. The values are part of the format.
type Condition uint8

// The conditions.
const (
	Served   Condition = iota
	Parked             // its owner could not read it
	Poisoned           // a panic destroyed its state
	Ended              // it has no state; only its undelivered messages or recent request IDs remain
)

// A Process is one saved process.
type Process struct {
	Address   segue.Address
	Condition Condition
	Record    []byte // a self-contained handoff record
}

// Totals count what has been read or written so far.
type Totals struct {
	Processes uint64 // including parked and poisoned ones, but not ended ones
	Parked    uint64
	Poisoned  uint64
	Bytes     uint64
}

// Count adds a process.
func (t *Totals) Count(c Condition) {
	switch c {
	case Ended:
		return
	case Parked:
		t.Parked++
	case Poisoned:
		t.Poisoned++
	case Served:
	}

	t.Processes++
}

func checksum(parts ...[]byte) (sum uint32) {
	table := crc32.MakeTable(crc32.Castagnoli)
	for _, b := range parts {
		sum = crc32.Update(sum, table, b)
	}

	return sum
}
