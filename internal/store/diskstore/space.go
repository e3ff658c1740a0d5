package diskstore

import (
	"os"
	"sync"
	"sync/atomic"

	"go.etcd.io/bbolt"
)

// The reserve is a quarter of the volume, up to maxReserve.
const (
	maxReserve      = 128 << 20
	reserveFraction = 4
)

// Space describes the disk space that a store has left, in bytes. It is zero if unknown.
type Space struct {
	// Available is the free space of the volume, plus the pages of the file that can be used again.
	Available int64
	// Reserve is the part of Available that the caller should leave: even a deletion or a Bind needs new pages.
	Reserve int64
}

// A spaceMeter follows the free space inside and outside the file.
type spaceMeter struct {
	volume func() (free, total int64) // both 0 if unknown
	last   atomic.Pointer[Space]
	free   atomic.Int64 // free bytes of the volume, at the last measurement

	mu         sync.Mutex // guards the fields below
	size       int64      // bytes of the file that were ever used
	fragmented int        // pages that were free when the file last grew, and so count as unusable
	reusable   int        // the other free pages
}

// Space returns the latest measurement, which each Write renews.
func (s *Store) Space() Space { return *s.space.last.Load() }

// MeasureSpace measures the free space anew, and so notices what other programs have written or deleted.
func (s *Store) MeasureSpace() Space {
	m := &s.space

	m.mu.Lock()
	defer m.mu.Unlock()

	var space Space
	if free, total := m.volume(); total > 0 {
		space = Space{Available: free + int64(m.reusable)*pageSize, Reserve: min(total/reserveFraction, maxReserve)}
		m.free.Store(free)
	}

	m.last.Store(&space)

	return space
}

// Size returns the bytes of the store's file and its log.
func (s *Store) Size() int64 {
	logs := logPaths(s.path)

	return fileSize(s.path) + fileSize(logs[0]) + fileSize(logs[1])
}

// fileSize returns 0 for a missing file.
func fileSize(path string) int64 {
	info, err := os.Stat(path)
	if err != nil {
		return 0
	}

	return info.Size()
}

// wasteful returns the bytes of the pages in use, and whether more than half of a large file is free.
func (m *spaceMeter) wasteful() (used int64, _ bool) {
	m.mu.Lock()
	defer m.mu.Unlock()

	free := int64(m.reusable+m.fragmented) * pageSize

	return m.size - free, free > max(m.size/2, minWaste)
}

// committed notes the last commit, and updates the counts of free pages. It must be called after each commit.
func (s *Store) committed() {
	var size int64

	_ = s.db.View(func(tx *bbolt.Tx) error { // it fails only if the file is closed
		release(tx)

		size = tx.Size()
		s.last.Store(&lastCommit{id: tx.ID(), root: uint64(tx.Cursor().Bucket().Root())})

		return nil
	})

	m, stats := &s.space, s.db.Stats()

	m.mu.Lock()
	defer m.mu.Unlock()

	if grew := m.size > 0 && size > m.size; grew || stats.FreePageN < m.fragmented {
		m.fragmented = stats.FreePageN
	}

	m.size, m.reusable = size, stats.FreePageN+stats.PendingPageN-m.fragmented
}

// mayLog reports whether a Write may use the write-ahead log: merging the log into the bbolt file must be certain
// to fit without the reserve. For each change, bbolt may copy two pages of its B+tree, a leaf and a branch. Free
// pages of the file do not count, because a large leaf needs contiguous pages.
func (s *Store) mayLog() bool {
	space := s.Space()
	fold := int64(s.changes.Load().Len())*2*pageSize + 4*int64(s.log.segmentBytes)

	return space.Reserve == 0 || s.space.free.Load()-space.Reserve > fold
}
