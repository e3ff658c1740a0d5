package schema

import (
	"bytes"
	"slices"
	"sync"

	"github.com/segue-cluster/segue/internal/wire"
)

const (
	runBytes  = 1 << 10 // a [run] of elements ends once its input has this size
	lookahead = 3       // remembered runs to try at each element, so that matching resumes after a changed run
)

// A Memo makes repeated conversions of one large state cheap. It remembers what lens steps made of
// the state's long lists, maps and converted fields, so that [Mover].EncodeAs converts only the
// parts that have changed. Results and errors are the same as without it.
//
// It has an effect only on a kind from [Kind.ForTransfer], because reused parts are not checked against the
// limits. The zero value is ready for use, by one goroutine at a time.
//
// Unsupported: only Segue's own packages may use it.
type Memo struct {
	roots map[*splice]*cell

	// lossy is set once [migration.crossReversibly] has failed. The next conversion would probably fail there too,
	// and would need the time and memory of both paths.
	lossy bool
}

// Size returns the memory that the memo holds, in bytes.
func (m *Memo) Size() (size int) {
	for _, c := range m.roots {
		size += c.bytes()
	}

	return size
}

// of returns the cell that remembers the last run of s, a precomputed conversion. It returns nil if m is nil.
func (m *Memo) of(s *splice) *cell {
	if m == nil {
		return nil
	}

	if m.roots == nil {
		m.roots = map[*splice]*cell{}
	}

	if m.roots[s] == nil {
		m.roots[s] = &cell{}
	}

	return m.roots[s]
}

// A cell remembers the last conversion of one value. A nil cell remembers nothing.
type cell struct {
	fields []cell // for a struct: a cell for each field, in input order
	runs   []run  // for a list or map
	spare  []run  // collects the runs of the current conversion, and is then swapped with runs
	whole  run    // for a value that functions convert as a whole
}

// A run is some consecutive elements or entries, before and after their conversion.
type run struct {
	in, out []byte
	count   int
}

func newRun(in, out []byte, count int) run {
	if bytes.Equal(in, out) {
		in = wire.Concat(in)

		return run{in, in, count}
	}

	return run{wire.Concat(in), wire.Concat(out), count}
}

func (r *run) bytes() int {
	if len(r.out) > 0 && &r.in[0] == &r.out[0] {
		return len(r.in)
	}

	return len(r.in) + len(r.out)
}

func (c *cell) bytes() int {
	size := c.whole.bytes()
	for i := range c.runs {
		size += c.runs[i].bytes()
	}

	for i := range c.fields {
		size += c.fields[i].bytes()
	}

	return size
}

// field returns the cell of one of the fields that s reads.
func (c *cell) field(s *splice, k int) *cell {
	if c == nil || k < 0 {
		return nil
	}

	if c.fields == nil {
		c.fields = make([]cell, len(s.keys))
	}

	return &c.fields[k]
}

// match returns the remembered run whose input is a prefix of b, or nil, and the runs that may match later. The
// argument left counts the remaining elements. Comparing bytes is enough: msgpack values are self-delimiting, so
// equal bytes split into the same elements.
func match(runs []run, b []byte, left int) (found *run, rest []run) {
	for i := range runs[:min(len(runs), lookahead)] {
		if r := &runs[i]; r.count <= left && bytes.HasPrefix(b, r.in) {
			return r, runs[i+1:]
		}
	}

	return nil, runs
}

// measure returns the length of the value with which b begins, and scans only what has changed.
// It returns 0 if the cell is of no help.
func (c *cell) measure(b []byte) int {
	if len(c.whole.in) > 0 && bytes.HasPrefix(b, c.whole.in) {
		return len(c.whole.in)
	}

	h, ok := wire.ReadSequence(b)
	if !ok || len(c.runs) == 0 {
		return 0
	}

	at, runs := h.Size, c.runs

	for left := h.Count; left > 0; {
		var known *run
		known, runs = match(runs, b[at:], left)
		if known != nil {
			at, left = at+len(known.in), left-known.count

			continue
		}

		size := h.Next(b[at:])
		if size == 0 {
			return 0
		}

		at, left = at+size, left-1
	}

	return at
}

// A recorder replaces the runs of a cell while its list or map is converted.
type recorder struct {
	cell    *cell // nil if nothing is recorded
	old     []run // previous runs that may still match
	in, out int   // input and output offsets of the open run, the one being recorded
	count   int   // elements in the open run
}

func (c *cell) record(in, out int) recorder {
	if c == nil {
		return recorder{}
	}

	return recorder{cell: c, old: c.runs, in: in, out: out}
}

// reuse returns the run with which b[at:] begins, or nil. The caller appends its output to out.
func (r *recorder) reuse(b []byte, at int, out []byte, left int) (known *run) {
	known, r.old = match(r.old, b[at:], left)
	if known == nil {
		return nil
	}

	open := at - r.in
	if open > 0 && open < runBytes/2 && len(known.in) < 2*runBytes { // merge a short open run with the known one
		r.cell.spare = append(r.cell.spare, newRun(b[r.in:at+len(known.in)], wire.Concat(out[r.out:], known.out), r.count+known.count))
	} else {
		r.close(b[:at], out)
		r.cell.spare = append(r.cell.spare, *known)
	}

	r.in = at + len(known.in)
	r.out = len(out) + len(known.out)
	r.count = 0

	return known
}

// converted adds a newly converted element to the open run. The arguments are the input and the output up to the
// end of that element.
func (r *recorder) converted(in, out []byte) {
	r.count++
	if r.cell != nil && len(in)-r.in >= runBytes {
		r.close(in, out)
	}
}

// close ends the open run. A short one is not kept, so that runs do not fragment over time.
func (r *recorder) close(in, out []byte) {
	if len(in)-r.in >= runBytes/2 {
		r.cell.spare = append(r.cell.spare, newRun(in[r.in:], out[r.out:], r.count))
	}

	r.in = len(in)
	r.out = len(out)
	r.count = 0
}

// finish makes the recorded runs those of the cell.
func (r *recorder) finish() {
	if c := r.cell; c != nil {
		c.runs, c.spare = c.spare, slices.Delete(c.runs, 0, len(c.runs))
	}
}

// maxScratch is the largest buffer that a scratch keeps, in bytes.
const maxScratch = 4 << 20

// A scratch holds the intermediate encodings of one conversion. A nil scratch allocates them.
type scratch struct {
	buffers [4][]byte
	used    int
}

var scratches = sync.Pool{New: func() any { return new(scratch) }}

// take returns an empty buffer, or nil. The caller appends to it and passes the result to keep.
func (s *scratch) take() []byte {
	if s == nil || s.used == len(s.buffers) {
		return nil
	}

	return s.buffers[s.used][:0]
}

func (s *scratch) keep(b []byte) {
	if s != nil && s.used < len(s.buffers) && cap(b) <= maxScratch {
		s.buffers[s.used] = b
		s.used++
	} else if s != nil {
		s.used = len(s.buffers) // hand out no more buffers: b is in use, and may be the one that take returns next
	}
}

func (s *scratch) free() {
	s.used = 0
	scratches.Put(s)
}
