package schema

import (
	"slices"

	"github.com/segue-cluster/segue/internal/wire"
)

// maxSplice is the number of fields of a struct that is spliced.
const maxSplice = 64

// A splice is a run of steps as one table, which says where each field of the result comes
// from. It exists for ops that involve one field each. It needs one pass and no [Doc], and
// gives up on any failure, which [migration.hop] then reports.
type splice struct {
	keys  [][]byte // of the fields of the struct that comes, encoded
	parts []part   // of the one that goes
	slots []slot   // the places of these
	size  int      // by which the keys and defaults make it grow at most, in bytes
	plain bool     // no value changes
}

// part is the value of one field.
type part struct {
	from int // the place of the field that moves, else negative
	def  []byte

	// At most one of these changes the value.
	converts []converter
	inner    *splice // for the structs that it holds
	form     form    // in which it holds them
}

// A converter appends the converted form of an encoded value to dst. No bytes stand for the
// zero value.
type converter func(dst, value []byte, limits *wire.Limits) ([]byte, bool)

func converterOf[A, B any](fn func(A) (B, error)) converter {
	return func(dst, value []byte, limits *wire.Limits) ([]byte, bool) {
		var v struct { // one allocation for both
			from A
			to   B
		}

		if len(value) > 0 && wire.Unmarshal(value, &v.from, *limits) != nil {
			return nil, false
		}

		var err error
		if v.to, err = protect(ClassTransform, func() (B, error) { return fn(v.from) }); err == nil {
			dst, err = wire.AppendState(dst, &v.to)
		}

		return dst, err == nil
	}
}

// run returns the state b after the steps, and false if it is not for s.
func (s *splice) run(b []byte, c *chain) ([]byte, bool) {
	room := len(b) + s.size
	if !s.plain {
		room += len(b) / 4
	}

	out, ok := s.append(make([]byte, 0, room), b, c)

	return out, ok && len(out) <= min(c.inner.Bytes, c.inner.Values, c.inner.Elements)
}

// append appends the struct b after the steps.
func (s *splice) append(out, b []byte, c *chain) ([]byte, bool) {
	var found [maxSplice]wire.Span

	if !wire.FindKnown(b, s.keys, found[:len(s.keys)], &c.inner) {
		return nil, false
	}

	start := len(out)
	out = wire.AppendMapHead(out, len(s.parts))
	head, written := len(out), 0

	for k := range s.parts {
		p, slot, before := &s.parts[k], &s.slots[k], len(out)

		value := p.def
		if p.from >= 0 {
			value = b[found[p.from].From:found[p.from].To]
		}

		var ok bool
		if out, ok = p.append(append(out, slot.key...), value, c); !ok {
			return nil, false
		}

		if value = out[before+len(slot.key):]; len(value) == 0 || slot.leavesOut(value) {
			out = out[:before]
		} else {
			written++
		}
	}

	if written < len(s.parts) { // the head said more
		out = slices.Replace(out, start, head, wire.AppendMapHead(make([]byte, 0, 3), written)...)
	}

	return out, true
}

// append appends the value of a field after the steps: nothing, if it is still absent.
func (p *part) append(out, value []byte, c *chain) (_ []byte, ok bool) {
	for i, convert := range p.converts {
		if i == len(p.converts)-1 {
			return convert(out, value, &c.limits)
		}

		if value, ok = convert(nil, value, &c.limits); !ok {
			return nil, false
		}
	}

	switch {
	case p.inner == nil || len(value) == 0 || isNil(value):
		return wire.Append(out, value), true
	case p.form == formList:
		return p.inner.appendList(out, value, c)
	case p.form == formMap:
		return p.inner.appendMap(out, value, c)
	}

	return p.inner.append(out, value, c)
}

func (s *splice) appendList(out, list []byte, c *chain) ([]byte, bool) {
	values, err := wire.SplitList(list)
	out, ok := wire.AppendListHead(out, len(values)), err == nil

	for i := 0; ok && i < len(values); i++ {
		out, ok = s.appendElement(out, values[i], c)
	}

	return out, ok
}

func (s *splice) appendMap(out, entries []byte, c *chain) ([]byte, bool) {
	pairs, err := wire.SplitPairs(entries)
	out, ok := wire.AppendMapHead(out, len(pairs)), err == nil

	for i := 0; ok && i < len(pairs); i++ {
		out, ok = s.appendElement(append(out, pairs[i].Name...), pairs[i].Value, c)
	}

	return out, ok
}

func (s *splice) appendElement(out, b []byte, c *chain) ([]byte, bool) {
	if isNil(b) {
		return append(out, b...), true
	}

	return s.append(out, b, c)
}
