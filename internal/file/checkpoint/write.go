package checkpoint

import (
	"context"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"iter"
	"os"
	"path/filepath"
	"slices"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/file/fsync"
	"github.com/segue-cluster/segue/internal/store/diskstore"
	"github.com/segue-cluster/segue/internal/wire"
	"github.com/segue-cluster/segue/store"
)

// A checkpoint in format 2 is a file of the embedded store. The processes of each shard form one byte stream,
// which is split into parts and stored under keys that count from 0. The pseudo-shard indexShard holds the
// metadata, under the keys below.
const (
	storeFormat = 2
	indexShard  = ^segue.ShardID(0)

	keyOwner = "owner"  // holds an ownerFrame
	keyShard = "shard/" // followed by a shard's ID; holds a shardEntry
	keyEnd   = "end"    // holds an endFrame
)

// shardEntry is written after the last part of its shard.
type shardEntry struct {
	Parts     uint32 `msgpack:"n"`
	Processes uint64 `msgpack:"p"`
}

const (
	partBytes = 1 << 20 // maximum size of a part

	// A write to the store needs several times its size in memory, which a small, full node lacks. Its size therefore
	// grows with the checkpoint, as one commitShare of the bytes so far.
	minCommitBytes = 2 << 20
	maxCommitBytes = 16 << 20
	commitShare    = 64
)

// Write replaces the file at path with a checkpoint of the shards, and returns once it is on disk. It stops at the
// first error that shards yields.
func Write(path string, by Owner, shards iter.Seq2[Shard, error]) error {
	tmp := path + unfinishedInfix + rand.Text()
	defer os.RemoveAll(tmp) //nolint:forbidigo // the caller still has the shards

	s, err := diskstore.Open(tmp, diskstore.Options{})
	if err == nil {
		err = errors.Join(fill(uninterrupted(), s, by, shards), s.Close())
	}

	if err == nil {
		err = publish(tmp, path)
	}

	if err != nil {
		return fmt.Errorf("checkpoint: %w", err)
	}

	return nil
}

// uninterrupted returns the context for reading and writing checkpoints. It is never canceled, because giving up
// on either would lose process state.
func uninterrupted() context.Context {
	return context.Background() //nolint:forbidigo // checkpoint I/O must not inherit a caller's cancellation
}

func publish(tmp, path string) error {
	if err := os.Rename(tmp, path); err != nil {
		return err
	}

	return fsync.Dir(filepath.Dir(path))
}

func fill(ctx context.Context, s store.Store, by Owner, shards iter.Seq2[Shard, error]) error {
	w := &writer{flush: func(batches []store.Batch) error { return s.Write(ctx, batches) }}
	w.err = s.Bind(ctx, store.Cluster{Name: "checkpoint", ID: by.Node, Shards: 1})
	w.index([]byte(keyOwner), &ownerFrame{Format: storeFormat, Node: by.Node, Inc: by.Inc})

	var end endFrame

	for shard, err := range shards {
		if err := errors.Join(err, w.err); err != nil {
			return err
		}

		w.shard(shard)

		end.Shards++
		end.Processes += uint64(len(shard.Processes))
	}

	// The end entry is committed separately, so that the previous commit also has every shard. A reader falls back
	// on the previous commit if the last is damaged.
	w.commit()
	w.index([]byte(keyEnd), &end)
	w.commit()

	return w.err
}

// A writer batches writes to the store. After an error it discards them.
type writer struct {
	flush   func([]store.Batch) error
	err     error
	batches []store.Batch
	size    int // of batches
	written int

	id    segue.ShardID // of the shard being written
	parts uint32
	part  []byte
}

func (w *writer) shard(s Shard) {
	w.id, w.parts = s.ID, 0

	for i := range s.Processes {
		p := &s.Processes[i]
		w.number(p.Ver)
		w.number(uint64(len(p.Pieces)))

		for _, field := range append([][]byte{[]byte(p.Address), p.Record}, p.Pieces...) {
			w.number(uint64(len(field)))
			w.append(field)
		}
	}

	// Idle times and then the coverage follow the last process. The files of older versions of Segue end before them.
	if s.Coverage != nil || slices.ContainsFunc(s.Processes, func(p Process) bool { return p.Idle > 0 }) {
		for i := range s.Processes {
			w.number(uint64(max(s.Processes[i].Idle, 0)))
		}
	}

	if s.Coverage != nil {
		b := s.Coverage.Encode()
		w.number(uint64(len(b)))
		w.append(b)
	}

	w.endPart()
	w.index(binary.BigEndian.AppendUint32([]byte(keyShard), uint32(s.ID)), &shardEntry{Parts: w.parts, Processes: uint64(len(s.Processes))})
}

func (w *writer) number(n uint64) {
	var b [binary.MaxVarintLen64]byte

	w.append(binary.AppendUvarint(b[:0], n))
}

func (w *writer) append(b []byte) {
	for len(b) > 0 {
		n := min(len(b), partBytes-len(w.part))
		w.part, b = append(w.part, b[:n]...), b[n:]
		if len(w.part) == partBytes {
			w.endPart()
		}
	}
}

func (w *writer) endPart() {
	if len(w.part) > 0 {
		w.put(w.id, binary.BigEndian.AppendUint32(nil, w.parts), w.part)
		w.parts, w.part = w.parts+1, nil
	}
}

func (w *writer) index(key []byte, entry any) {
	b, err := wire.Marshal(entry)
	w.err = errors.Join(w.err, err)
	w.put(indexShard, key, b)
}

func (w *writer) put(shard segue.ShardID, key, value []byte) {
	w.batches = append(w.batches, store.Batch{Shard: shard, Ops: []store.Op{store.Put(key, value)}})

	w.size += len(value)
	w.written += len(value)

	if w.size >= min(max(w.written/commitShare, minCommitBytes), maxCommitBytes) {
		w.commit()
	}
}

func (w *writer) commit() {
	if w.err == nil {
		w.err = w.flush(w.batches)
	}

	w.batches, w.size = nil, 0
}
