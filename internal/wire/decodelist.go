package wire

import (
	"fmt"
	"reflect"
)

// entryOverhead is the estimated memory overhead of one map entry, in bytes.
const entryOverhead = 16

func (d *decoder) slice(p *plan, v reflect.Value) error {
	if d.isNil() {
		return nil
	}

	h, err := d.expect(kindArray, p)
	if err != nil {
		return err
	}

	if err := d.take(h, p.elem.size); err != nil {
		return err
	}

	if d.dry {
		return d.pass(p.elem, h.n)
	}

	if h.n == 0 {
		v.Set(p.empty)

		return nil
	}

	if h.n*p.elem.size > copyStep {
		v.Set(reflect.MakeSlice(p.typ, 0, h.n)) // unlike Grow, a large MakeSlice can be preempted by the scheduler
	}

	v.Grow(h.n)
	v.SetLen(h.n)

	return d.elements(p.elem, v)
}

func (d *decoder) array(p *plan, v reflect.Value) error {
	if err := d.tuple(p, p.length); err != nil {
		return err
	}

	return d.elements(p.elem, v)
}

// elements fills the slice or array v.
func (d *decoder) elements(p *plan, v reflect.Value) error {
	for i := range v.Len() {
		if err := d.value(p, v.Index(i)); err != nil {
			return under(index(i), err)
		}
	}

	return nil
}

func (d *decoder) mapping(p *plan, v reflect.Value) error {
	if d.isNil() {
		return nil
	}

	h, err := d.expect(kindMap, p)
	if err != nil {
		return err
	}

	if err := d.take(h, p.key.size+p.elem.size+entryOverhead); err != nil {
		return err
	}

	if d.dry {
		return d.passEntries(p, h.n)
	}

	v.Set(reflect.MakeMapWithSize(p.typ, h.n))

	key, elem := p.key.get(), p.elem.get()

	for i := range h.n {
		err = d.entry(p, v, key, elem, i)
		if err != nil {
			err = under(fmt.Sprintf("[#%d]", i), err)

			break
		}
	}

	p.key.put(key)
	p.elem.put(elem)

	return err
}

// entry reads entry i of the map v, using key and elem as temporaries.
func (d *decoder) entry(p *plan, v reflect.Value, key, elem *scratch, i int) error {
	start := d.pos

	key.v.SetZero()
	elem.v.SetZero()

	if err := d.key(p.key, key.v); err != nil {
		return err
	}

	if err := d.value(p.elem, elem.v); err != nil {
		return err
	}

	v.SetMapIndex(key.v, elem.v)

	if v.Len() != i+1 {
		return refuse(Duplicate, start, "two entries have the same key")
	}

	return nil
}

func (d *decoder) structure(p *plan, v reflect.Value) error {
	h, err := d.expect(kindMap, p)
	if err != nil {
		return err
	}

	var seen [maxFields / 64]uint64

	next := 0

	for range h.n {
		start := d.pos

		i, err := d.field(p, next)
		if err != nil {
			return err
		}

		if i == passed {
			continue
		}

		f := &p.fields[i]
		if seen[i/64]>>(i%64)&1 != 0 {
			return under(f.goName, refuse(Duplicate, start, "duplicate field"))
		}

		seen[i/64] |= 1 << (i % 64)
		next = i + 1

		if err := d.value(f.plan, f.in(v)); err != nil {
			return under(f.goName, err)
		}
	}

	return nil
}

// passed is the position returned for an unknown field, which is skipped along with its value.
const passed = -1

// field reads a name and returns the position of its field. It tries position next first, which matches if the
// writer used the same type.
func (d *decoder) field(p *plan, next int) (int, error) {
	rest := d.b[d.pos:]

	if next < len(p.fields) {
		if key := p.fields[next].key; len(rest) >= len(key) && string(rest[:len(key)]) == string(key) {
			d.pos += len(key)

			return next, nil
		}
	}

	h := d.head()
	if h.kind != kindString {
		return 0, d.refuse(Type, "got %v as a field name of %v", h.kind, p.typ)
	}

	i, ok := p.index[string(rest[h.size:h.size+h.n])]
	if !ok && d.open {
		d.pos, _ = splitValue(d.b, d.pos+h.size+h.n) // skip the value; cannot fail, as Scan has validated the input

		return passed, nil
	}

	if !ok {
		return 0, d.refuse(Unknown, "%v has no such field (the name has %d bytes)", p.typ, h.n)
	}

	d.pos += h.size + h.n

	return i, nil
}
