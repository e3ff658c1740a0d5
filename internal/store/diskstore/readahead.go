package diskstore

import (
	"bytes"
	"os"

	"go.etcd.io/bbolt"
	"golang.org/x/sys/unix"
)

// The kernel does not read ahead for bbolt. On a file that has left the page cache, bbolt waits for each leaf in turn, and deleting one
// shard would hold up all writes for seconds. The branch pages tell which leaves come next, so the disk can read those in parallel.

const (
	readAheadAfter  = 32  // records that a range reads first, since most ranges are those of one process
	readAheadLeaves = 512 // most leaves that are requested at a time
)

// A readAhead requests the leaves of the records from the disk. It only gives advice, and leaves any damage for bbolt to find.
type readAhead struct {
	file   []byte
	root   uint64
	height int    // levels of branch pages
	last   uint64 // the leaf that was requested last
}

// newReadAhead returns nil if the file is too small to need any. It reads the leaf of the key, to find the height of the tree.
func newReadAhead(records *bbolt.Bucket, key []byte) *readAhead {
	tx := records.Tx()
	if records.Root() == 0 || tx.Size() <= maxResident || tx.DB().IsReadOnly() {
		return nil
	}

	r := &readAhead{file: mapping(tx), root: uint64(records.Root())}

	for page := r.branch(r.root); page != nil && r.height < maxDepth; r.height++ {
		page = r.branch(childID(page, childAt(page, key)))
	}

	return r
}

// branch returns the file from a page on, or nil unless that is an intact branch page.
func (r *readAhead) branch(id uint64) []byte {
	if id >= uint64(len(r.file)/pageSize) {
		return nil
	}

	page := r.file[id*pageSize:]
	if flags, count, implied := pageHead(page); flags != branchFlag || count != implied || count == 0 ||
		pageHeader+count*branchElement > len(page) {
		return nil
	}

	return page
}

// request asks for the first leaves that have the keys from one up to another. It returns the first key of the remaining ones.
func (r *readAhead) request(from, to []byte, leaves int) (rest []byte) {
	if rest := r.below(r.root, r.height, from, to, &leaves); rest != nil {
		return rest
	}

	return to
}

func (r *readAhead) below(id uint64, height int, from, to []byte, left *int) (rest []byte) {
	if height == 0 {
		*left--
		r.fetch(id)

		return nil
	}

	page := r.branch(id)
	if page == nil {
		*left = 0

		return nil
	}

	for i := range children(page, from, to) {
		if *left <= 0 {
			return childKey(page, i)
		}

		if rest := r.below(childID(page, i), height-1, from, to, left); rest != nil {
			return rest
		}
	}

	return nil
}

func (r *readAhead) fetch(id uint64) {
	if id != r.last && id < uint64(len(r.file)/pageSize) {
		start := int(id) * pageSize
		_ = unix.Madvise(r.file[start-start%os.Getpagesize():start+pageSize], unix.MADV_WILLNEED) // only advice
	}

	r.last = id
}

// A rangeReader moves a cursor through a range, and keeps the read-ahead in front of it.
type rangeReader struct {
	cursor *bbolt.Cursor
	to     []byte // the end of the range

	records int
	ahead   *readAhead
	rest    []byte // the first key whose leaf was not requested
}

// next moves the cursor on from a key. It fails if the keys do not ascend, because a damaged branch page can form a cycle.
func (r *rangeReader) next(from []byte) (key, sealed []byte, _ error) {
	r.records++
	if r.records == readAheadAfter {
		r.ahead = newReadAhead(r.cursor.Bucket(), from)
	}

	if r.ahead != nil && bytes.Compare(from, r.rest) >= 0 {
		r.rest = r.ahead.request(from, r.to, min(r.records, readAheadLeaves)) // a short scan must not pay for a whole window
	}

	key, sealed = r.cursor.Next()
	if key != nil && bytes.Compare(key, from) <= 0 {
		return nil, nil, errDisorder
	}

	return key, sealed, nil
}

// requestChanged asks for the leaves that a fold changes.
func (v snapshot) requestChanged() {
	first, ok := v.changes.Min()
	if !ok {
		return
	}

	if r := newReadAhead(v.records, first.key); r != nil {
		v.changes.Ascend(func(c *change) bool {
			if v.lacks(c) {
				r.request(c.key, c.key, 1)
			}

			return true
		})
	}
}
