package wire

import "reflect"

// tuple reads the header of a msgpack array, which must have n elements.
func (d *decoder) tuple(p *plan, n int) error {
	h, err := d.expect(kindArray, p)
	if err == nil && h.n != n {
		return refuse(Length, d.pos-h.size, "%d elements, want %d for %v", h.n, n, p.typ)
	}

	return err
}

// fresh reads a value into new memory.
func (d *decoder) fresh(p *plan) (reflect.Value, error) {
	if d.dry {
		return reflect.Value{}, d.refuse(Unsupported, "a custom encoding cannot be checked without decoding it")
	}

	if err := d.take(head{n: 1}, p.size); err != nil {
		return reflect.Value{}, err
	}

	v := reflect.New(p.typ).Elem()

	return v, d.value(p, v)
}

func (d *decoder) surrogate(p *plan, v reflect.Value) (err error) {
	if p.op == opCodec {
		err = d.tuple(p, 1)
	} else {
		_, err = d.peek(kindBin, p)
	}

	if err != nil {
		return err
	}

	s, err := d.fresh(p.elem)
	if err == nil && p.custom.Family == FamilyMsgpack {
		err = scanForeign(s.Bytes(), d.limits)
	}

	if err != nil {
		return err
	}

	return p.custom.Decode(s, v)
}

func (d *decoder) variant(p *plan, v reflect.Value) error {
	if d.isNil() {
		return nil
	}

	if err := d.tuple(p, 2); err != nil {
		return err
	}

	h, err := d.expect(kindString, p)
	if err != nil {
		return err
	}

	concrete := p.variants[string(d.body(h.n))]
	if concrete == nil {
		return refuse(Type, d.pos-h.n-h.size, "unknown variant of %v", p.typ)
	}

	x, err := d.fresh(concrete)
	if err == nil {
		v.Set(x)
	}

	return err
}

// key reads a map key. [encoder.key] wraps a composite key, such as a struct, in a msgpack byte string.
func (d *decoder) key(p *plan, v reflect.Value) error {
	if p.composite() {
		h, err := d.expect(kindBin, p)
		if err != nil {
			return err
		}

		if err := scanWithin(d.b[d.pos:d.pos+h.n], &d.limits); err != nil {
			return err
		}
	}

	if err := d.value(p, v); err != nil {
		return err
	}

	if (p.custom != nil || p.composite()) && !v.Comparable() {
		return d.refuse(Type, "the decoded %v cannot be a map key", p.typ)
	}

	return nil
}
