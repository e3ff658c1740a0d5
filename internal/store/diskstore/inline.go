package diskstore

import (
	"encoding/binary"
	"fmt"
	"os"

	"go.etcd.io/bbolt"

	"github.com/segue-cluster/segue/store"
)

// Sizes and flags of bbolt's page format.
const (
	pageHeader   = 16
	leafElement  = 16
	bucketHeader = 16
	leafFlag     = 0x02
)

// checkInlineBuckets verifies the offsets in the root page and in the small buckets that it embeds. Because bbolt
// copies such a bucket to the heap, a damaged offset in it would read unrelated memory. In the memory-mapped file,
// it would cause a fault from which the store can recover.
func checkInlineBuckets(path string, tx *bbolt.Tx) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	defer f.Close()

	damaged := fmt.Errorf("%w: the root page is malformed", store.ErrDamaged)

	root := make([]byte, pageSize) // one page suffices: the store has three buckets, and bbolt embeds at most a quarter page of each
	if _, err := f.ReadAt(root, int64(tx.Cursor().Bucket().Root())*pageSize); err != nil {
		return fmt.Errorf("%w: %w", damaged, err)
	}

	buckets, ok := leafValues(root)
	if !ok {
		return damaged
	}

	for _, b := range buckets {
		if len(b) < bucketHeader {
			return damaged
		}

		if inline := binary.NativeEndian.Uint64(b) == 0; inline {
			if _, ok := leafValues(b[bucketHeader:]); !ok {
				return damaged
			}
		}
	}

	return nil
}

// leafValues returns the values of a leaf page, and reports whether all its elements lie within it.
func leafValues(page []byte) (values [][]byte, ok bool) {
	if len(page) < pageHeader || binary.NativeEndian.Uint16(page[8:]) != leafFlag {
		return nil, false
	}

	for i := range int(binary.NativeEndian.Uint16(page[10:])) {
		at := pageHeader + i*leafElement
		if at+leafElement > len(page) {
			return nil, false
		}

		value := leafValue(page[at:])
		if value == nil {
			return nil, false
		}

		values = append(values, value)
	}

	return values, true
}
