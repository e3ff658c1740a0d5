package wire

import (
	"bytes"
	"cmp"
	"maps"
	"reflect"
	"slices"
)

// Readable reports whether [Unmarshal] would decode b into type t, without building the value. A result of false
// is inconclusive: Readable also rejects values that need a custom decoder, and maps whose keys are not strings or
// integers in the order of [Marshal].
func Readable(b []byte, t reflect.Type, l Limits) bool {
	p, err := planOf(t)
	if err != nil {
		return false
	}

	l = l.withDefaults(len(b))
	if scanWithin(b, &l) != nil {
		return false
	}

	d := getDecoder(&decoding{b: b, budget: l.Decoded, limits: l, dry: true})
	defer putDecoder(d)

	return d.pass(p, 1) == nil && d.pos == len(b)
}

// ReadableAs is [Readable] for the type T.
func ReadableAs[T any](b []byte, l Limits) bool { return Readable(b, reflect.TypeFor[T](), l) }

// HasCustom reports whether a value of type t can contain one that is decoded by its own methods or
// by a registered codec.
func HasCustom(t reflect.Type) bool {
	p, err := planOf(t)

	return err != nil || p.reaches((*plan).customized, map[*plan]bool{})
}

func (p *plan) customized() bool { return p.op == opOpaque || p.op == opCodec }

// reaches reports whether p is or contains a type that matches.
func (p *plan) reaches(match func(*plan) bool, seen map[*plan]bool) bool {
	if p == nil || seen[p] {
		return false
	}

	seen[p] = true

	return match(p) || slices.ContainsFunc(p.parts(), func(part *plan) bool { return part.reaches(match, seen) })
}

// parts returns the types that p contains directly. Some may be nil.
func (p *plan) parts() []*plan {
	parts := slices.AppendSeq([]*plan{p.key, p.elem}, maps.Values(p.variants))
	for i := range p.fields {
		parts = append(parts, p.fields[i].plan)
	}

	return parts
}

// pass reads n values of p's type into a scratch value and discards them.
func (d *decoder) pass(p *plan, n int) error {
	s := p.get()
	defer p.put(s)

	for range n {
		if err := d.value(p, s.v); err != nil {
			return err
		}
	}

	return nil
}

// A keyRank orders the keys of a map as their shortest encodings do, except for some negative
// numbers. Equal keys have equal ranks, however they are encoded.
type keyRank struct {
	number uint64 // the integer, or the length of the string
	text   []byte
}

// passEntries reads the n entries of a map. Ascending keys prove that there is no duplicate.
func (d *decoder) passEntries(p *plan, n int) error {
	if op := p.key.op; n > 0 && op != opString && op != opInt && op != opUint {
		return d.refuse(Unsupported, "keys of type %v are not inspected", p.key.typ)
	}

	key, elem := p.key.get(), p.elem.get()
	defer p.key.put(key)
	defer p.elem.put(elem)

	var last keyRank

	for i := range n {
		rank, err := d.passKey(p.key, key.v)
		if err != nil {
			return err
		}

		if i > 0 && cmp.Or(cmp.Compare(rank.number, last.number), bytes.Compare(rank.text, last.text)) <= 0 {
			return d.refuse(Unsupported, "the keys of a map are not in ascending order")
		}

		if err := d.value(p.elem, elem.v); err != nil {
			return err
		}

		last = rank
	}

	return nil
}

func (d *decoder) passKey(p *plan, v reflect.Value) (keyRank, error) {
	if p.op == opString {
		h, err := d.peek(kindString, p)
		if err == nil {
			err = d.text(p, v)
		}

		if err != nil {
			return keyRank{}, err
		}

		return keyRank{uint64(h.n), d.b[d.pos-h.n : d.pos]}, nil
	}

	err := d.integer(p, v)
	if p.op == opInt {
		return keyRank{number: uint64(v.Int())}, err
	}

	return keyRank{number: v.Uint()}, err
}
