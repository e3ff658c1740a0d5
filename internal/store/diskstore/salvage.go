package diskstore

import (
	"bytes"
	"encoding/binary"
	"math"
	"os"
	"slices"

	"github.com/segue-cluster/segue"
)

// A bbolt cursor cannot pass a damaged page. A salvage therefore reads the B+tree from the file itself.

const (
	branchFlag    = 0x01
	branchElement = 16
)

// A Gap is a range of records that a rebuild could not read. It begins with the key Start of the shard First, and ends
// before the key End of the shard Last. An empty End is the end of that shard.
type Gap struct {
	First, Last segue.ShardID
	Start, End  []byte
}

// A salvage reads one bucket of a damaged file, in key order.
type salvage struct {
	file  *os.File // nil if it is missing
	size  int64
	yield func(key, value []byte) bool // reports whether the record is intact

	visited map[uint64]bool
	last    []byte // the last intact key
	missing []byte // the start of the present gap, or nil
	gaps    []Gap
}

// bucket visits the bucket that a value of the root bucket describes, and returns what it had to skip.
func (s *salvage) bucket(value []byte, yield func(key, value []byte) bool) []Gap {
	*s = salvage{file: s.file, size: s.size, yield: yield, visited: map[uint64]bool{}}

	switch {
	case len(value) < bucketHeader:
		s.skip(nil)
	case binary.NativeEndian.Uint64(value) == 0:
		s.visit(value[bucketHeader:], nil, nil)
	default:
		s.visit(s.page(binary.NativeEndian.Uint64(value)), nil, nil)
	}

	s.endGap(nil)

	return s.gaps
}

// page returns a page with its overflow, or nil if it is unreadable or was visited before.
func (s *salvage) page(id uint64) []byte {
	pages := uint64(s.size / pageSize)
	if id >= pages || s.visited[id] {
		return nil
	}

	s.visited[id] = true

	page := make([]byte, pageSize)
	if _, err := s.file.ReadAt(page, int64(id)*pageSize); err != nil || binary.NativeEndian.Uint64(page) != id {
		return nil
	}

	overflow := uint64(binary.NativeEndian.Uint32(page[12:]))
	if id+overflow >= pages {
		return nil
	}

	page = slices.Concat(page, make([]byte, overflow*pageSize))
	_, _ = s.file.ReadAt(page[pageSize:], int64(id+1)*pageSize) // the unread records fail their checksums

	return page
}

// visit reads the subtree of a page, whose parent says that it has the keys from lo up to hi. Either is nil if unknown.
func (s *salvage) visit(page, lo, hi []byte) {
	if len(page) < pageHeader {
		s.skip(lo)

		return
	}

	flags, count, implied := pageHead(page)
	if pageHeader+implied*leafElement <= len(page) { // either may be the damaged one, and a surplus element only adds a gap
		count = max(count, implied)
	}

	switch {
	case pageHeader+count*leafElement > len(page):
		s.skip(lo)
	case flags == leafFlag:
		for i := range count {
			s.record(page[pageHeader+i*leafElement:], hi)
		}
	case flags == branchFlag && count > 0:
		for i := range count {
			element, next := page[pageHeader+i*branchElement:], hi
			if i+1 < count {
				next = branchKey(element[branchElement:])
			}

			s.visit(s.page(binary.NativeEndian.Uint64(element[8:])), branchKey(element), next)
		}
	default:
		s.skip(lo)
	}
}

func branchKey(element []byte) []byte {
	return within(element, number(element, 0), number(element, 1))
}

// leafValue returns the value of an element, whose fields are flags, position, key size and value size, or nil.
func leafValue(element []byte) []byte {
	return within(element, number(element, 1)+number(element, 2), number(element, 3))
}

// number returns a 32-bit field of a page's element.
func number(element []byte, field int) int64 {
	return int64(binary.NativeEndian.Uint32(element[4*field:]))
}

// within returns a part of a page, or nil if it lies outside.
func within(page []byte, start, size int64) []byte {
	if start+size > int64(len(page)) {
		return nil
	}

	return page[start : start+size]
}

func (s *salvage) record(element, hi []byte) {
	key := within(element, number(element, 1), number(element, 2))

	if bytes.Compare(key, s.last) <= 0 || (hi != nil && bytes.Compare(key, hi) >= 0) || !s.yield(key, leafValue(element)) {
		s.skip(nil)

		return
	}

	s.endGap(key)
	s.last = key
}

// skip begins a gap after the last intact key, or at lo if that is later.
func (s *salvage) skip(lo []byte) {
	if s.missing != nil {
		return
	}

	s.missing = append(slices.Clone(s.last), 0)
	if bytes.Compare(lo, s.missing) > 0 {
		s.missing = slices.Clone(lo)
	}
}

// endGap ends any gap before an intact key, or with nil at the end of the bucket.
func (s *salvage) endGap(key []byte) {
	if s.missing == nil {
		return
	}

	gap := Gap{Last: math.MaxUint32}

	if key != nil && bytes.Compare(s.missing, key) >= 0 { // the keys of a branch page have no checksums
		s.missing = append(slices.Clone(s.last), 0)
	}

	if len(s.missing) > shardSize {
		gap.First, gap.Start = segue.ShardID(binary.BigEndian.Uint32(s.missing)), s.missing[shardSize:]
	}

	if len(key) > shardSize {
		gap.Last, gap.End = segue.ShardID(binary.BigEndian.Uint32(key)), slices.Clone(key[shardSize:])
	}

	s.gaps, s.missing = append(s.gaps, gap), nil
}
