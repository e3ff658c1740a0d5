package durable

import (
	"encoding/binary"
	"maps"
	"slices"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/internal/wire"
	"github.com/segue-cluster/segue/store"
)

// A snapshot that is replaced often is split into small parts, and only those that change are
// written. Every release joins parts of any size, whereas a delta would need a new format.
//
// That requires the store to hold exactly what this node wrote last. A shared store may go back
// in time, and would then hold a mixture of two snapshots, so it gets only whole ones.

const (
	minPart   = 1 << 10 // bytes
	maxParts  = 256
	maxGrowth = 4 // factor by which a part may outgrow the others before all are cut anew
)

// markerOps are the operations that touch no process.
var markerOps = []handoff.WriteOp{
	handoff.WriteIncomplete, handoff.WriteComplete, handoff.WriteUnsynced, handoff.WriteSettled, handoff.WriteClaim, handoff.WriteCoverage,
}

// A layout is the stored snapshot of a recently written process.
type layout struct {
	home    segue.ShardID
	written int64  // time of the last write, by the node's clock
	entry   []byte // nil if it is not split
	ends    []int  // end offsets of the parts; see [partKey] for their keys
}

// layouts tracks the recently written snapshots. Only the committing goroutine uses it.
type layouts struct {
	all     map[segue.Address]*layout
	bytes   int64 // memory held by the entries
	matches []wire.Match
}

// plan sets the operations of a job if it is a snapshot that is split. It must see all jobs, once each and in
// order. It keeps a split snapshot for the next comparison, and puts the previous one in j.Data, which is freed
// after the commit.
func (s *layouts) plan(j *job, budget int64) {
	size := len(j.Data)

	switch {
	case !j.hasShard() || slices.Contains(markerOps, j.Op):
		return
	case j.Process == segue.Address{}:
		s.forgetIf(func(l *layout) bool { return l.home == j.Home })

		return
	case j.Op != handoff.WriteSnapshot || j.chain != nil || j.vouches ||
		j.Session != 0 || size < handoff.MinPatched || size > wire.MaxRecord:
		s.forget(j.Process)

		return
	}

	l := s.all[j.Process]
	if l == nil || s.bytes+int64(cap(j.Data)-cap(l.entry)) > budget {
		s.note(j)

		return
	}

	j.ops = s.changedParts(l, j)
	if j.ops == nil {
		j.ops = l.cut(j)
	}

	s.bytes += int64(cap(j.Data) - cap(l.entry))
	l.written = j.queued
	j.whole = j.Data
	l.entry, j.Data = j.Data, l.entry
}

// unsplit makes the jobs independent of the parts that the store had when they were planned.
func unsplit(group []job) {
	for i := range group {
		if j := &group[i]; j.whole != nil {
			j.ops = replaceUpTo(headKey(j.Process), anyVersion, j.whole)
		}
	}
}

// note remembers that a snapshot was written whole, so that the next one is split.
func (s *layouts) note(j *job) {
	if s.all == nil {
		s.all = map[segue.Address]*layout{}
	}

	s.forget(j.Process)
	s.all[j.Process] = &layout{home: j.Home, written: j.queued}
}

// written returns the bytes that a job adds to the store.
func (j *job) written() (size int) {
	if j.ops == nil {
		return len(j.Data)
	}

	for i := range j.ops {
		size += len(j.ops[i].Value)
	}

	return size
}

func partSizeOf(entry []byte) int { return max(minPart, len(entry)/maxParts) }

// cut returns the operations that replace the whole chain by even parts.
func (l *layout) cut(j *job) []store.Op {
	head := headKey(j.Process)
	ops, end := []store.Op{store.DeleteRange(subKey(head, classPart), subKey(head, classEnd))}, 0

	l.ends = l.ends[:0]

	for part := range slices.Chunk(j.Data, partSizeOf(j.Data)) {
		ops, end = append(ops, store.Put(partKey(head, len(l.ends)), part)), end+len(part)
		l.ends = append(l.ends, end)
	}

	return ops
}

// changedParts compares a snapshot with the previous one, and shifts the boundaries of the parts so that unchanged
// bytes stay in the same part. It returns the operations for the parts that differ, or nil if the snapshot must be
// cut anew.
func (s *layouts) changedParts(l *layout, j *job) (ops []store.Op) {
	if l.entry == nil {
		return nil
	}

	s.matches = wire.Diff(s.matches[:0], l.entry, j.Data)
	head := headKey(j.Process)
	matches := s.matches
	from := 0
	oldFrom := 0

	for i, oldEnd := range l.ends {
		for len(matches) > 1 && matches[1].Old <= oldEnd {
			matches = matches[1:]
		}

		end := len(j.Data)
		if i < len(l.ends)-1 {
			end = max(from, follow(matches, oldEnd))
		}

		part := j.Data[from:end]
		if len(part) > maxGrowth*partSizeOf(j.Data) {
			return nil
		}

		if i == 0 || !within(matches, oldFrom, oldEnd, from, end) {
			ops = append(ops, store.Put(partKey(head, i), part))
		}

		l.ends[i] = end
		from = end
		oldFrom = oldEnd
	}

	return ops
}

// follow maps an offset in the old snapshot to the new one. The matches are byte ranges that both share, starting
// with the last range that begins at or before the offset.
func follow(matches []wire.Match, offset int) int {
	if len(matches) == 0 || matches[0].Old > offset {
		return 0
	}

	return matches[0].New + min(offset-matches[0].Old, matches[0].Len)
}

// within reports whether a part has only moved, or is still empty.
func within(matches []wire.Match, oldFrom, oldEnd, from, end int) bool {
	if oldEnd-oldFrom != end-from || len(matches) == 0 {
		return false
	}

	m := matches[0]

	return from == end || (m.Old <= oldFrom && oldEnd <= m.Old+m.Len && from-m.New == oldFrom-m.Old)
}

func partKey(head []byte, i int) []byte {
	if i == 0 {
		return head
	}

	return binary.BigEndian.AppendUint16(subKey(head, classPart), uint16(i-1))
}

func (s *layouts) forget(addr segue.Address) {
	if l := s.all[addr]; l != nil {
		s.bytes -= int64(cap(l.entry))
		delete(s.all, addr)
	}
}

func (s *layouts) forgetIf(match func(*layout) bool) {
	maps.DeleteFunc(s.all, func(_ segue.Address, l *layout) bool {
		gone := match(l)
		if gone {
			s.bytes -= int64(cap(l.entry))
		}

		return gone
	})
}

// sweep forgets the processes that are no longer written. Their parts stay as they are.
func (s *layouts) sweep(now int64) {
	s.forgetIf(func(l *layout) bool { return now-l.written > int64(handoff.PatchWindow) })
}
