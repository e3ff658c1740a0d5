package diskstore

import (
	"bytes"
	"encoding/binary"
	"errors"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/store/format"
	"github.com/segue-cluster/segue/store"
)

// A log entry is one Write: a [logMark] with the log's ID and the entry's sequence number, the changes, and a
// checksum of both. A change is the lengths of its key and value (4 bytes each), the key prefixed with its shard,
// and the value prefixed with checksums. A range deletion is logged as a deletion of each key in the range.
const (
	changeHeader = 8
	checksumSize = 4
)

var errTooLarge = errors.New("the write is too large for the log")

// An entryBuilder encodes a Write as a log entry, and adds its changes to snapshot.changes, the in-memory index of
// logged changes. Their keys and values point into the entry's buffer.
type entryBuilder struct {
	snapshot

	seq   uint64
	entry []byte
	count int
}

// entrySize estimates the size of an entry, without the keys that ranges delete.
func entrySize(batches []store.Batch) int {
	size := markSize + checksumSize

	for _, b := range batches {
		for _, op := range b.Ops {
			size += changeHeader + shardSize + len(op.Key) + sealSize + len(op.Value)
		}
	}

	return size
}

// buildEntry returns the entry for batches and the number of its changes. It modifies v.changes.
func buildEntry(v snapshot, mark logMark, batches []store.Batch, limit int) (entry []byte, changes int, err error) {
	size := entrySize(batches)
	if size > limit {
		return nil, 0, errTooLarge
	}

	e := entryBuilder{snapshot: v, seq: mark.next, entry: mark.append(make([]byte, 0, size+size/8))} // spare room for range deletions

	for _, b := range batches {
		for _, op := range b.Ops {
			if op.Kind != store.OpDeleteRange {
				e.add(b.Shard, op)
			} else if err := e.deleteRange(b.Shard, op, limit); err != nil {
				return nil, 0, err
			}
		}
	}

	return binary.BigEndian.AppendUint32(e.entry, format.Checksum(0, nil, e.entry)), e.count, nil
}

func (e *entryBuilder) add(shard segue.ShardID, op store.Op) {
	keySize, valueSize := shardSize+len(op.Key), 0
	if op.Kind == store.OpPut {
		valueSize = sealSize + len(op.Value)
	}

	e.entry = binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint32(e.entry, uint32(keySize)), uint32(valueSize))
	start := len(e.entry)

	e.entry = append(binary.BigEndian.AppendUint32(e.entry, uint32(shard)), op.Key...)
	if valueSize > 0 {
		e.entry = appendSealed(e.entry, e.entry[start:], op.Value)
	}

	e.changes.ReplaceOrInsert(&change{key: e.entry[start : start+keySize], sealed: e.entry[start+keySize:], seq: e.seq})
	e.count++
}

func (e *entryBuilder) deleteRange(shard segue.ShardID, op store.Op, limit int) error {
	var keys [][]byte

	from, to := storedRange(shard, op.Key, op.End)
	size := len(e.entry)

	err := e.each(from, to, func(key, _ []byte) bool {
		keys, size = append(keys, key), size+changeHeader+len(key)

		return size <= limit
	})

	switch {
	case err != nil:
		return err
	case size > limit:
		return errTooLarge
	}

	for _, key := range keys {
		e.add(shard, store.Delete(key[shardSize:]))
	}

	return nil
}

// decodeEntry returns the changes of an intact entry of a log. They do not refer to its memory.
func decodeEntry(entry []byte, log logID) (seq uint64, changes []*change, ok bool) {
	end := len(entry) - checksumSize
	if end < markSize || decodeMark(entry).id != log || binary.BigEndian.Uint32(entry[end:]) != format.Checksum(0, nil, entry[:end]) {
		return 0, nil, false
	}

	seq = decodeMark(entry).next

	for rest := bytes.Clone(entry[markSize:end]); len(rest) > 0; {
		if len(rest) < changeHeader {
			return 0, nil, false
		}

		keySize, valueSize := uint64(binary.BigEndian.Uint32(rest)), uint64(binary.BigEndian.Uint32(rest[4:]))
		rest = rest[changeHeader:]
		if keySize+valueSize > uint64(len(rest)) {
			return 0, nil, false
		}

		changes = append(changes, &change{key: rest[:keySize], sealed: rest[keySize:][:valueSize], seq: seq})
		rest = rest[keySize+valueSize:]
	}

	return seq, changes, true
}
