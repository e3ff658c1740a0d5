package diskstore

import (
	"bytes"

	"github.com/google/btree"
	"go.etcd.io/bbolt"
)

// A change is the newest logged state of one record.
type change struct {
	key    []byte
	sealed []byte // the value, prefixed with its checksums; empty for a deletion
	seq    uint64 // number of its log entry
}

// An overlay indexes the changes in the write-ahead log by key. It is immutable once readers can see it in
// Store.changes.
type overlay struct{ index }

// An index is a [tree]. The interface spares the importers of this package from compiling the generic B-tree again.
type index interface {
	Get(key *change) (*change, bool)
	Min() (*change, bool)
	Len() int
	Ascend(yield btree.ItemIteratorG[*change])
	AscendRange(from, to *change, yield btree.ItemIteratorG[*change])
	ReplaceOrInsert(c *change) (*change, bool)
	clone() *overlay
}

type tree struct{ *btree.BTreeG[*change] }

func (t tree) clone() *overlay { return &overlay{tree{t.Clone()}} }

func newOverlay() *overlay {
	return &overlay{tree{btree.NewG(16, func(a, b *change) bool { return bytes.Compare(a.key, b.key) < 0 })}}
}

// since returns the changes of entry seq and later ones.
func since(o *overlay, seq uint64) *overlay {
	rest := newOverlay()

	o.Ascend(func(c *change) bool {
		if c.seq >= seq {
			rest.ReplaceOrInsert(c)
		}

		return true
	})

	return rest
}

// A snapshot combines the records of the bbolt file with the logged changes that the file lacks.
type snapshot struct {
	records *bbolt.Bucket
	changes *overlay
	next    uint64 // the file has all entries before this one
}

// newSnapshot combines tx with an overlay, which must have been obtained before tx began. Changes leave the
// overlay after they are committed to the file, so a later overlay could lack a change that tx does not see
// either. A change that is in both is harmless.
func newSnapshot(tx *bbolt.Tx, changes *overlay) (snapshot, error) {
	mark, err := getLogMark(tx)

	return snapshot{records: tx.Bucket([]byte(bucketRecords)), changes: changes, next: mark.next}, err
}

func (v snapshot) lacks(c *change) bool { return v.next != 0 && c.seq >= v.next }

// get returns the sealed value of a key.
func (v snapshot) get(key []byte) (sealed []byte, found bool, err error) {
	if c, ok := v.changes.Get(&change{key: key}); ok && v.lacks(c) {
		return c.sealed, len(c.sealed) > 0, nil
	}

	if at, sealed := v.records.Cursor().Seek(key); bytes.Equal(at, key) {
		return sealed, true, nil
	}

	return nil, false, checkGap(v.records, key)
}

// each calls yield for the records with from <= key < to, in order, until it returns false.
func (v snapshot) each(from, to []byte, yield func(key, sealed []byte) bool) error {
	err := checkGap(v.records, from)
	reader := rangeReader{cursor: v.records.Cursor(), to: to}
	key, sealed := reader.cursor.Seek(from)

	// stored yields the file's records below end, and reports whether to continue.
	stored := func(end []byte) bool {
		for ; err == nil && key != nil; key, sealed, err = reader.next(key) {
			switch {
			case !keyIntact(key, sealed):
				err = errKeyDamaged

				return false
			case bytes.Compare(key, end) >= 0:
				return true
			case !yield(key, sealed):
				return false
			}
		}

		return err == nil
	}

	more := true

	v.changes.AscendRange(&change{key: from}, &change{key: to}, func(c *change) bool {
		if !v.lacks(c) {
			return true
		}

		more = stored(c.key)
		if more && bytes.Equal(key, c.key) {
			key, sealed, err = reader.next(key)
		}

		more = more && (len(c.sealed) == 0 || yield(c.key, c.sealed))

		return more
	})

	if more {
		stored(to)
	}

	return err
}

// fold stores the changes that the file lacks. The snapshot must belong to a write transaction.
func (v snapshot) fold() (err error) {
	v.requestChanged()

	v.changes.Ascend(func(c *change) bool {
		switch {
		case !v.lacks(c):
		case len(c.sealed) == 0:
			err = v.records.Delete(c.key)
		default:
			err = v.records.Put(c.key, c.sealed)
		}

		return err == nil
	})

	return err
}
