package schema

import (
	"bytes"
	"slices"

	"github.com/segue-cluster/segue/internal/wire"
)

// maxSplice is the maximum number of fields in a spliced struct.
const maxSplice = 64

// fewFields is the number of fields up to which their offsets in the input need no heap allocation.
const fewFields = 24

// A splice is a precomputed table for consecutive lens steps, which says where each field of the result comes
// from. It exists only if each op involves a single field. It converts the encoded bytes in one pass, without
// splitting them into a [Doc]. It produces no errors: after a failure, [migration.hop] runs the ops one by one and
// reports the cause.
type splice struct {
	keys  [][]byte // encoded field names of the input struct
	parts []part   // field values of the output struct
	slots []slot   // the encoded name and omitempty rule of each part
	size  int      // maximum growth from keys and defaults, in bytes
	plain bool     // all values are copied unchanged
}

// A part says how to produce the value of one output field.
type part struct {
	from int // index of the input field, or negative to use def
	def  []byte

	// At most one of converts and inner is set. With neither, the value is copied.
	converts []converter
	inner    *splice // converts the structs nested in the value
	form     form    // whether those structs are held directly, in a list or in a map
}

// A converter appends the converted form of an encoded value to dst. Empty input means the zero value.
type converter func(dst, value []byte, limits *wire.Limits) ([]byte, bool)

func converterOf[A, B any](fn func(A) (B, error)) converter {
	var transcoder wire.Transcoder[A, B]

	protected := func(a A) (B, error) { return protect(ClassTransform, func() (B, error) { return fn(a) }) }

	return func(dst, value []byte, limits *wire.Limits) ([]byte, bool) {
		return transcoder.Append(dst, value, limits, protected)
	}
}

// run converts the state b into the empty buffer out. It reports false if the splice cannot handle b.
func (s *splice) run(out, b []byte, c *chain, memo *cell) ([]byte, bool) {
	room := len(b) + s.size
	if !s.plain {
		room += len(b) / 4
	}

	out, size := s.append(wire.Grow(out, room), b, c, memo)

	return out, size > 0 && size == len(b) && len(out) <= min(c.inner.Bytes, c.inner.Values, c.inner.Elements)
}

// find stores in found the offsets of the fields of the struct at the start of b, and returns the struct's length,
// or 0 after a failure. A memo of the previous conversion lets it skip unchanged values.
func (s *splice) find(b []byte, found []wire.Span, c *chain, memo *cell) int {
	if memo == nil {
		return wire.FindKnown(b, s.keys, found, &c.inner, nil)
	}

	return wire.FindKnown(b, s.keys, found, &c.inner, func(k int, rest []byte) int {
		for i := range s.parts {
			if p := &s.parts[i]; p.from == k && p.inner != nil && p.form == formStruct {
				return p.inner.find(rest, make([]wire.Span, len(p.inner.keys)), c, memo.field(s, k))
			}
		}

		return memo.field(s, k).measure(rest)
	})
}

// append converts the struct at the start of b and appends the result to out. It also returns the length of the
// input struct, or 0 after a failure.
func (s *splice) append(out, b []byte, c *chain, memo *cell) ([]byte, int) {
	var few [fewFields]wire.Span

	found := slices.Grow(few[:0], len(s.keys))[:len(s.keys)]

	size := s.find(b, found, c, memo)
	if size == 0 {
		return nil, 0
	}

	start := len(out)
	out = wire.AppendMapHead(out, len(s.parts))
	head, written := len(out), 0

	for k := range s.parts {
		p := &s.parts[k]
		slot := &s.slots[k]
		before := len(out)

		value := p.def
		if p.from >= 0 {
			value = b[found[p.from].From:found[p.from].To]
		}

		var ok bool
		out, ok = p.append(append(out, slot.key...), value, c, memo.field(s, p.from))
		if !ok {
			return nil, 0
		}

		value = out[before+len(slot.key):]
		if len(value) == 0 || slot.leavesOut(value) {
			out = out[:before]
		} else {
			written++
		}
	}

	if written < len(s.parts) { // correct the count in the map header
		out = slices.Replace(out, start, head, wire.AppendMapHead(make([]byte, 0, 3), written)...)
	}

	return out, size
}

// append appends the converted value of a field. It appends nothing for an absent field without a converter.
func (p *part) append(out, value []byte, c *chain, memo *cell) ([]byte, bool) {
	if len(value) < runBytes && memo != nil {
		*memo, memo = cell{}, nil
	}

	switch {
	case p.converts != nil:
		return p.appendConverted(out, value, c, memo)
	case len(value) == 0 || isNil(value) || (p.inner == nil && memo == nil):
		return wire.Append(out, value), true
	case p.inner != nil && p.form == formStruct:
		out, size := p.inner.append(out, value, c, memo)

		return out, size > 0
	}

	h, ok := wire.ReadSequence(value)

	switch {
	case !ok && p.inner == nil:
		return wire.Append(out, value), true
	case !ok || (p.inner != nil && h.Map != (p.form == formMap)):
		return nil, false
	}

	return p.appendElements(h.Append(out), value, h, c, memo)
}

func (p *part) appendConverted(out, value []byte, c *chain, memo *cell) (_ []byte, ok bool) {
	if memo != nil && bytes.Equal(value, memo.whole.in) {
		return wire.Append(out, memo.whole.out), true
	}

	start := len(out)
	in := value
	last := len(p.converts) - 1

	for _, convert := range p.converts[:last] {
		value, ok = convert(nil, value, &c.limits)
		if !ok {
			return nil, false
		}
	}

	out, ok = p.converts[last](out, value, &c.limits)
	if !ok || (c.trusted && !shallow(out[start:])) {
		return nil, false
	}

	if memo != nil {
		memo.whole = newRun(in, out[start:], 1)
	}

	return out, true
}

// shallow reports whether a converted value has at most half the nesting depth that a state may have. That leaves
// ample room for the enclosing levels, so the whole state need not be checked against the limits again.
func shallow(value []byte) bool {
	const depth = wire.MaxStateDepth / 2
	if len(value) <= depth {
		return true
	}

	limits := wire.TransferLimits()
	limits.Depth = depth

	return wire.Scan(value, limits) == nil
}

// appendElements converts and appends the elements of the list or map b, whose msgpack header is h.
func (p *part) appendElements(out, b []byte, h wire.Sequence, c *chain, memo *cell) ([]byte, bool) {
	var previous []byte // the previous map key, to check that the keys ascend

	at, runs := h.Size, memo.record(h.Size, len(out))
	defer runs.finish()

	for left := h.Count; left > 0; {
		if known := runs.reuse(b, at, out, left); known != nil {
			out = wire.Append(out, known.out)
			at = at + len(known.in)
			left = left - known.count

			continue
		}

		key := b[at : at+h.Key(b[at:])]
		if h.Map && p.inner != nil && bytes.Compare(previous, key) >= 0 {
			return nil, false
		}

		var size int
		out, size = p.appendElement(append(out, key...), b[at+len(key):], c)
		if size == 0 {
			return nil, false
		}

		at = at + len(key) + size
		left = left - 1
		previous = key
		runs.converted(b[:at], out)
	}

	return out, at == len(b)
}

// appendElement appends the element with which b begins, and returns its length, or 0 after a failure.
func (p *part) appendElement(out, b []byte, c *chain) ([]byte, int) {
	if p.inner != nil && len(b) > 0 && !isNil(b[:1]) {
		return p.inner.append(out, b, c, nil)
	}

	size := wire.Sequence{}.Next(b)

	return wire.Append(out, b[:size]), size
}
