package wire

import (
	"bytes"
	"slices"
)

// A sorter puts the entries of maps in the order of their encoded keys, after
// they were written in another order. Maps inside of maps are finished first.
type sorter struct {
	spans  []span // entries of the open maps, innermost last
	sorted []byte
}

// span is one entry of a map in the output: its key ends at mid.
type span struct{ start, mid, end int }

func (e span) size() int { return e.end - e.start }

// begin opens a map and returns the mark to pass to end.
func (s *sorter) begin() (mark int) { return len(s.spans) }

// add records an entry of the innermost map. Entries must be adjacent in the output.
func (s *sorter) add(e span) { s.spans = append(s.spans, e) }

// end closes the innermost map: it rearranges its entries in out, and reports
// whether their keys differ.
func (s *sorter) end(out []byte, mark int) (distinct bool) {
	entries := s.spans[mark:]
	s.spans = s.spans[:mark]
	compare := func(x, y span) int { return bytes.Compare(out[x.start:x.mid], out[y.start:y.mid]) }
	ordered, distinct := true, true

	for i := 1; i < len(entries) && ordered; i++ {
		switch c := compare(entries[i-1], entries[i]); {
		case c > 0:
			ordered = false
		case c == 0:
			distinct = false
		}
	}

	if ordered {
		return distinct
	}

	base, end := entries[0].start, entries[len(entries)-1].end
	slices.SortFunc(entries, compare)

	// The largest entry moves in place, because it may be a whole state.
	largest := entries[0]

	for i, e := range entries[1:] {
		distinct = distinct && compare(entries[i], e) != 0
		if e.size() > largest.size() {
			largest = e
		}
	}

	s.sorted = Grow(s.sorted[:0], end-base-largest.size())
	before := 0 // bytes that precede the largest entry

	for _, e := range entries {
		if e == largest {
			before = len(s.sorted)
		} else {
			s.sorted = Append(s.sorted, out[e.start:e.end])
		}
	}

	shift(out, base+before, largest.start, largest.size())

	// These overwrite the unsorted entries in out, so their results are not needed.
	Append(out[:base], s.sorted[:before])
	Append(out[:base+before+largest.size()], s.sorted[before:])

	return distinct
}

// reset forgets the maps that an error left open.
func (s *sorter) reset() { s.spans = s.spans[:0] }

// size returns the memory that s holds, in bytes.
func (s *sorter) size() int { return cap(s.sorted) + cap(s.spans)*24 }
