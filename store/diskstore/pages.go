package diskstore

import (
	"bytes"
	"encoding/binary"
	"fmt"

	"github.com/segue-cluster/segue/store"
)

// A cursor trusts the count of elements in a page's header, and silently omits the records beyond a count that is too low.
// The count is redundant, because the first key begins where the elements end.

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

// checkCounts verifies the headers of the pages that have the keys from one up to another. The caller holds s.swap.
func (s *Store) checkCounts(v snapshot, from, to []byte) error {
	root := uint64(v.records.Root())
	if root == 0 || s.db.IsReadOnly() { // the bucket has no page of its own, or is opened to save what is left
		return nil
	}

	walk := salvage{file: &s.file, size: v.records.Tx().Size(), visited: map[uint64]bool{}}
	if !walk.countsMatch(root, from, to) {
		return errCountDamaged
	}

	return nil
}

func (s *salvage) countsMatch(id uint64, from, to []byte) bool {
	head := make([]byte, pageHeader+leafElement)
	if _, err := s.file.ReadAt(head, int64(id)*pageSize); err != nil {
		return false
	}

	flags, count, implied := pageHead(head)
	if flags != branchFlag || count != implied {
		return count == implied
	}

	page := s.page(id)
	if len(page) < pageHeader+count*branchElement {
		return false
	}

	for i := range count {
		element := page[pageHeader+i*branchElement:]

		switch {
		case i+1 < count && bytes.Compare(branchKey(element[branchElement:]), from) <= 0:
		case i > 0 && bytes.Compare(branchKey(element), to) >= 0:
			return true
		case !s.countsMatch(binary.NativeEndian.Uint64(element[8:]), from, to):
			return false
		}
	}

	return true
}
