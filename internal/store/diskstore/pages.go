package diskstore

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"iter"
	"sort"

	"github.com/segue-cluster/segue/store"
)

// A cursor trusts the count of elements in a page's header, and silently omits the records beyond a count that is too low.
// The count is redundant, because the first key begins where the elements end.

const maxDepth = 64 // of the B+tree; a damaged page may refer to itself

var errCountDamaged = fmt.Errorf("%w: the header of a page does not match its content", store.ErrDamaged)

// pageHead returns the flags of a page, its count of elements, and the count that its first element implies.
func pageHead(page []byte) (flags uint16, count, implied int) {
	flags, count = binary.NativeEndian.Uint16(page[8:]), int(binary.NativeEndian.Uint16(page[10:]))

	switch {
	case len(page) < pageHeader+leafElement:
	case flags == branchFlag:
		implied = int(number(page[pageHeader:], 0) / branchElement)
	default:
		implied = int(number(page[pageHeader:], 1) / leafElement)
	}

	return flags, count, implied
}

// checkCounts verifies the headers of the pages that have the keys from one up to another.
func (v snapshot) checkCounts(from, to []byte) error {
	tx, root := v.records.Tx(), uint64(v.records.Root())
	if root == 0 || tx.DB().IsReadOnly() { // the bucket has no page of its own, or is opened to save what is left
		return nil
	}

	// A system call for each page would cost several times as much as the scan.
	if !countsMatch(mapping(tx), root, from, to, 0) {
		return errCountDamaged
	}

	return nil
}

func countsMatch(file []byte, id uint64, from, to []byte, depth int) bool {
	if id >= uint64(len(file)/pageSize) || depth > maxDepth {
		return false
	}

	page := file[id*pageSize:]

	flags, count, implied := pageHead(page)
	if flags != branchFlag || count != implied {
		return count == implied
	}

	for i := range children(page, from, to) {
		if !countsMatch(file, childID(page, i), from, to, depth+1) {
			return false
		}
	}

	return true
}

// children yields the elements of a branch page whose children have the keys from one up to another.
func children(page, from, to []byte) iter.Seq[int] {
	return func(yield func(int) bool) {
		_, count, _ := pageHead(page)

		first := childAt(page, from)
		for i := first; i < count && (i == first || bytes.Compare(childKey(page, i), to) < 0); i++ {
			if !yield(i) {
				return
			}
		}
	}
}

// childAt returns the element whose child has a key. Each has the keys from its own up to that of the next, and the first also lower ones.
func childAt(page, key []byte) int {
	_, count, _ := pageHead(page)

	return sort.Search(max(count-1, 0), func(i int) bool { return bytes.Compare(childKey(page, i+1), key) > 0 })
}

func childKey(page []byte, i int) []byte { return branchKey(page[pageHeader+i*branchElement:]) }

func childID(page []byte, i int) uint64 {
	return binary.NativeEndian.Uint64(page[pageHeader+i*branchElement+8:])
}
