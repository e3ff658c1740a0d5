// Package store defines the storage of durable processes: an ordered map of opaque keys
// and values per shard, written under fencing tokens.
//
// Package diskstore is the embedded implementation, package pgstore uses PostgreSQL, and
// package memstore simulates a disk. Package storetest checks any implementation.
package store

import (
	"context"

	"github.com/segue-cluster/segue"
)

// Size limits of a record, in bytes. Keys are never empty; values may be.
const (
	MaxKey   = 2 << 10
	MaxValue = 64 << 20
)

// A Store is one node's connection to its storage. Its methods may be called concurrently.
type Store interface {
	Reader

	// Shared reports whether other nodes reach the same data, so that any of them can take
	// over the shards of a dead node.
	Shared() bool

	// Bind attaches this Store to a cluster, and must succeed before the first Write. Binding the current cluster
	// again changes nothing. Binding a new cluster ID keeps the records, resets all tokens and permanently fences
	// the former cluster, whose Bind and Write then fail with [ErrSuperseded]. Bind fails with [ErrMismatch] if
	// records exist and the cluster's name or shard count differs from the stored one.
	Bind(ctx context.Context, c Cluster) error

	// Write applies all batches atomically and in order, and returns once they are on stable
	// storage. It raises the token of each shard to that of its batch. If a shard already has a
	// higher token, nothing is written and the error is a [*StaleError].
	//
	// After [ErrFull] or [ErrUnavailable] the outcome is unknown. Such a write takes effect as a
	// whole or not at all, and never after a later Write of this Store to one of its shards.
	// Write neither modifies nor retains its argument.
	Write(ctx context.Context, batches []Batch) error

	// Close releases the Store. Later calls fail with [ErrUnavailable].
	Close() error
}

// A Reader reads a store. It needs no binding and checks no token. A read sees every Write
// that has returned, and may see one that is still in progress. The caller owns the results.
type Reader interface {
	// Cluster returns the cluster that was bound last, or the zero value for a new store.
	Cluster(ctx context.Context) (Cluster, error)

	// Get returns a value. It fails with [ErrNotFound] or a [*DamagedError].
	Get(ctx context.Context, shard segue.ShardID, key []byte) ([]byte, error)

	// Scan returns one page of records from a consistent snapshot, in bytewise key order. At a
	// damaged record it returns the records before it and a [*DamagedError].
	Scan(ctx context.Context, shard segue.ShardID, q Query) (Page, error)
}

// A Cluster identifies the cluster that a store belongs to.
type Cluster struct {
	Name   string
	ID     [16]byte // random, chosen when the cluster is formed
	Shards uint32
}

// A Batch is a sequence of changes to one shard. A batch without changes only raises the token.
type Batch struct {
	Shard segue.ShardID // any number, also above the cluster's shard count
	Token segue.Token
	Ops   []Op
}

// An OpKind is the type of an [Op].
type OpKind uint8

// The changes that a batch can make.
const (
	OpPut OpKind = iota
	OpDelete
	OpDeleteRange
)

// An Op is one change. Use [Put], [Delete], [DeleteRange] or [DeletePrefix].
type Op struct {
	Kind  OpKind
	Key   []byte
	Value []byte // for OpPut
	End   []byte // for OpDeleteRange: exclusive; empty for the end of the shard
}

// Put creates or replaces a record.
func Put(key, value []byte) Op { return Op{Kind: OpPut, Key: key, Value: value} }

// Delete removes a record, if it exists.
func Delete(key []byte) Op { return Op{Kind: OpDelete, Key: key} }

// DeleteRange removes the records with start <= key < end. An empty end is unbounded. It
// costs more than [Delete], also for later reads: do not issue one for every update.
func DeleteRange(start, end []byte) Op { return Op{Kind: OpDeleteRange, Key: start, End: end} }

// DeletePrefix removes the records whose keys start with prefix. An empty prefix clears the shard.
func DeletePrefix(prefix []byte) Op { return DeleteRange(prefix, prefixEnd(prefix)) }

// Claim raises the token of a shard. Once it returns, writes under lower tokens fail, so
// a new owner that reads afterwards sees everything its predecessors will ever write.
func Claim(ctx context.Context, s Store, shard segue.ShardID, token segue.Token) error {
	return s.Write(ctx, []Batch{{Shard: shard, Token: token}})
}
