package diskstore

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"go.etcd.io/bbolt"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/store/format"
	"github.com/segue-cluster/segue/store"
)

// The versions of this layout. Every value is sealed (prefixed with checksums), and integers are big-endian.
const (
	formatPlain  = 1 // the bbolt file holds all data
	formatLogged = 2 // the write-ahead log may hold further writes; Close returns the file to formatPlain
)

const (
	bucketMeta    = "meta"
	bucketTokens  = "tokens"  // shard (4 bytes) -> token
	bucketRecords = "records" // shard (4 bytes), key -> value

	keyFormat  = "format"  // 4 bytes
	keyBinding = "binding" // cluster ID, shards (4 bytes), number of former IDs (4 bytes), those IDs, name
	keyLog     = "log"     // in formatLogged: a logMark, and a byte 1 if the log has headers
)

const (
	shardSize = 4
	sealSize  = 8
	idSize    = 16
)

// errKeyDamaged reports a corrupt key. Unlike a [store.DamagedError] it names no record, because the original key
// is unknown: it could be any key that sorts near this position.
var errKeyDamaged = fmt.Errorf("%w: checksum mismatch in a key", store.ErrDamaged)

// errDisorder reports a corrupt key or branch page.
var errDisorder = fmt.Errorf("%w: keys are out of order", store.ErrDamaged)

func initialize(tx *bbolt.Tx) error {
	for _, name := range []string{bucketMeta, bucketTokens, bucketRecords} {
		if _, err := tx.CreateBucket([]byte(name)); err != nil {
			return err
		}
	}

	return errors.Join(putFormat(tx, formatPlain), putBinding(tx, store.Binding{}))
}

func putFormat(tx *bbolt.Tx, version uint32) error {
	return put(tx.Bucket([]byte(bucketMeta)), []byte(keyFormat), binary.BigEndian.AppendUint32(nil, version))
}

func checkFormat(tx *bbolt.Tx) error {
	value, err := getMeta(tx, keyFormat, 4)
	if err != nil {
		return err
	}

	return checkVersion(value)
}

func checkVersion(value []byte) error {
	if v := binary.BigEndian.Uint32(value); v != formatPlain && v != formatLogged {
		return fmt.Errorf("%w: the file has format %d, this release reads up to %d; start the release that wrote it",
			store.ErrFormat, v, formatLogged)
	}

	return nil
}

func storedKey(shard segue.ShardID, key []byte) []byte {
	return append(binary.BigEndian.AppendUint32(make([]byte, 0, shardSize+len(key)), uint32(shard)), key...)
}

// storedRange returns the bounds of a range as bbolt keys, which start with the shard. An empty end stands for the
// start of the next shard or, for the highest shard number, for a key above all valid ones.
func storedRange(shard segue.ShardID, start, end []byte) (from, to []byte) {
	switch {
	case len(end) > 0:
		return storedKey(shard, start), storedKey(shard, end)
	case shard+1 == 0:
		return storedKey(shard, start), slices.Repeat([]byte{0xff}, shardSize+store.MaxKey+1)
	}

	return storedKey(shard, start), storedKey(shard+1, nil)
}

func put(b *bbolt.Bucket, key, value []byte) error {
	return b.Put(key, appendSealed(make([]byte, 0, sealSize+len(value)), key, value))
}

// appendSealed appends a checksum of the key, one of the key and the value, and the value.
func appendSealed(b, key, value []byte) []byte {
	b = binary.BigEndian.AppendUint32(b, format.Checksum(0, key, nil))

	return append(binary.BigEndian.AppendUint32(b, format.Checksum(0, key, value)), value...)
}

func unseal(key, sealed []byte) (value []byte, ok bool) {
	if len(sealed) < sealSize || len(sealed) > sealSize+store.MaxValue || len(key) > shardSize+store.MaxKey {
		return nil, false
	}

	return sealed[sealSize:], binary.BigEndian.Uint32(sealed[4:]) == format.Checksum(0, key, sealed[sealSize:])
}

// keyIntact reports whether a key is as it was written, even if its value is not.
func keyIntact(key, sealed []byte) bool {
	if len(sealed) >= sealSize && len(key) <= shardSize+store.MaxKey && binary.BigEndian.Uint32(sealed) == format.Checksum(0, key, nil) {
		return true
	}

	_, ok := unseal(key, sealed)

	return ok
}

// getMeta returns a value of at least the given size.
func getMeta(tx *bbolt.Tx, key string, size int) ([]byte, error) {
	if b := tx.Bucket([]byte(bucketMeta)); b != nil {
		if value, ok := unseal([]byte(key), b.Get([]byte(key))); ok && len(value) >= size {
			return value, nil
		}
	}

	return nil, fmt.Errorf("%w: the file has no valid %s record", store.ErrDamaged, key)
}

func getBinding(tx *bbolt.Tx) (b store.Binding, err error) {
	value, err := getMeta(tx, keyBinding, idSize+8)
	if err != nil {
		return b, err
	}

	b.Current.ID, b.Current.Shards = [idSize]byte(value), binary.BigEndian.Uint32(value[idSize:])
	rest := value[idSize+8:]

	for range binary.BigEndian.Uint32(value[idSize+4:]) {
		b.Former, rest = append(b.Former, [idSize]byte(rest)), rest[idSize:]
	}

	b.Current.Name = string(rest)

	return b, nil
}

func putBinding(tx *bbolt.Tx, b store.Binding) error {
	value := binary.BigEndian.AppendUint32(b.Current.ID[:], b.Current.Shards)
	value = binary.BigEndian.AppendUint32(value, uint32(len(b.Former)))

	for _, id := range b.Former {
		value = append(value, id[:]...)
	}

	return put(tx.Bucket([]byte(bucketMeta)), []byte(keyBinding), append(value, b.Current.Name...))
}

// A logID identifies a log. It is random, so that it occurs neither in stored values nor in another log's files.
type logID [8]byte

// A logMark says that the entries of a log before next are stored. It is encoded with a checksum.
type logMark struct {
	id   logID
	next uint64 // entries are numbered from 1

	// hasHeaders is set if both files of the log start with a mark, which recovery then requires. Only the mark in
	// the bbolt file stores the flag. A downgrade is safe: a release that writes no headers rewrites that mark
	// without the flag before it writes to the log.
	hasHeaders bool
}

const markSize = 16 + checksumSize

func (m logMark) append(b []byte) []byte {
	b = binary.BigEndian.AppendUint64(append(b, m.id[:]...), m.next)

	return binary.BigEndian.AppendUint32(b, format.Checksum(0, nil, b[len(b)-16:]))
}

func decodeMark(b []byte) logMark { return logMark{id: logID(b), next: binary.BigEndian.Uint64(b[8:])} }

func markIntact(b []byte) bool {
	return binary.BigEndian.Uint32(b[16:]) == format.Checksum(0, nil, b[:16])
}

// getLogMark returns the position of the first log entry that the bbolt file lacks, or the zero mark without a
// log.
func getLogMark(tx *bbolt.Tx) (logMark, error) {
	value, err := getMeta(tx, keyFormat, 4)
	if err != nil || binary.BigEndian.Uint32(value) == formatPlain {
		return logMark{}, err
	}

	value, err = getMeta(tx, keyLog, markSize)
	if err != nil {
		return logMark{}, err
	}

	mark := decodeMark(value)
	mark.hasHeaders = len(value) > markSize

	return mark, nil
}

func putLogMark(tx *bbolt.Tx, m logMark) error {
	meta := tx.Bucket([]byte(bucketMeta))
	if m == (logMark{}) {
		return errors.Join(putFormat(tx, formatPlain), meta.Delete([]byte(keyLog)))
	}

	value := m.append(nil)
	if m.hasHeaders {
		value = append(value, 1)
	}

	return errors.Join(putFormat(tx, formatLogged), put(meta, []byte(keyLog), value))
}
