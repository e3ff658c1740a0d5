package wire

import (
	"errors"
	"fmt"
	"reflect"
	"time"
	"unicode/utf8"

	"github.com/vmihailenco/msgpack/v5"
)

// An encoder feeds a Go value to the msgpack library in canonical order, within limits of size and depth. The
// library's own traversal provides neither the order nor the limits. Every [reflect.Value] passed to the encoder's
// methods must be addressable.
type encoder struct {
	lib     *msgpack.Encoder // writes to out
	zoned   []byte           // scratch space
	out     []byte
	limit   int  // the maximum of len(out)
	anyText bool // set for application values: strings need not be UTF-8, and times keep zones
	maps    sorter
}

func tooLong(limit int) error {
	return &Error{Class: TooLarge, Offset: -1, Detail: fmt.Sprintf("the encoding is longer than %d bytes", limit)}
}

// Write implements [io.Writer] for the library.
func (e *encoder) Write(b []byte) (int, error) {
	if len(b) == 3 { // fast path for 16-bit numbers, which are common
		e.out = append(e.out, b[0], b[1], b[2])
	} else {
		e.out = Append(e.out, b)
	}

	return len(b), nil
}

// WriteByte implements [io.ByteWriter] for the library.
func (e *encoder) WriteByte(c byte) error {
	e.out = append(e.out, c)

	return nil
}

// value writes v, in which lists, maps and structs may be nested at most depth levels deep.
func (e *encoder) value(p *plan, v reflect.Value, depth int) error {
	switch p.op {
	case opBool:
		return e.lib.EncodeBool(v.Bool())
	case opInt:
		return e.lib.EncodeInt(v.Int())
	case opUint:
		return e.lib.EncodeUint(v.Uint())
	case opFloat32:
		return e.lib.EncodeFloat32(float32(v.Float()))
	case opFloat64:
		return e.lib.EncodeFloat64(v.Float())
	case opString:
		return e.text(v.String())
	case opBytes, opByteArray:
		return e.binary(v.Bytes())
	case opTime:
		return e.time(timeIn(v))
	case opPointer:
		if v.IsNil() {
			return e.lib.EncodeNil()
		}

		return e.value(p.elem, v.Elem(), depth)
	case opContainer:
		return e.value(p.elem, held(v), depth)
	case opOpaque:
		return e.surrogate(p, v, depth)
	case opSlice, opArray, opMap, opStruct, opCodec, opUnion:
		return e.container(p, v, depth)
	}

	panic("wire: a plan without op")
}

func timeIn(v reflect.Value) time.Time {
	t, _ := reflect.TypeAssert[time.Time](v)

	return t
}

// time writes t, and keeps its zone only in application values. The format of protocol messages has no zones.
func (e *encoder) time(t time.Time) error {
	if !e.anyText || inUTC(t) {
		return e.lib.EncodeTime(t)
	}

	e.zoned = appendZone(e.zoned[:0], t)

	return e.timeInZone(t, e.zoned)
}

func (e *encoder) surrogate(p *plan, v reflect.Value, depth int) error {
	s, err := p.custom.Encode(v)
	if err != nil {
		return err
	}

	return e.value(p.elem, s, depth)
}

func (e *encoder) variant(p *plan, v reflect.Value, depth int) error {
	name, err := p.custom.Variant(v)
	if err != nil {
		return err
	}

	if err := errors.Join(e.lib.EncodeArrayLen(2), e.lib.EncodeString(name)); err != nil {
		return err
	}

	return e.value(p.variants[name], Addressable(v.Elem()), depth)
}

// key writes a map key. A composite key, such as a struct, is wrapped in a msgpack byte string, so that all keys
// are scalars.
func (e *encoder) key(p *plan, v reflect.Value) error {
	start := len(e.out)

	if err := e.value(p, v, MaxDepth); err != nil || !p.composite() {
		return err
	}

	inner := Concat(e.out[start:])
	e.out = e.out[:start]

	return e.binary(inner)
}

func (e *encoder) text(s string) error {
	if e.isShort(e.out, s) {
		e.out = appendShort(e.out, s)

		return nil
	}

	if !e.anyText && !utf8.ValidString(s) {
		return &Error{Class: UTF8, Offset: -1, Detail: fmt.Sprintf("a string of %d bytes", len(s))}
	}

	if len(s) > e.limit-len(e.out) {
		return tooLong(MaxEncoded)
	}

	return e.lib.EncodeString(s)
}

func (e *encoder) binary(b []byte) error {
	if len(b) > e.limit-len(e.out) {
		return tooLong(MaxEncoded)
	}

	return e.lib.EncodeBytes(b)
}

// container writes a value that contains others.
func (e *encoder) container(p *plan, v reflect.Value, depth int) error {
	if len(e.out) > e.limit {
		return tooLong(MaxEncoded) // fail early: a list of zero-size elements can be arbitrarily long
	}

	if depth == 0 {
		return &Error{
			Class: Depth, Offset: -1,
			Detail: fmt.Sprintf("the value is nested more than %d deep, or contains itself", MaxDepth),
		}
	}

	switch {
	case p.op == opCodec:
		if err := e.lib.EncodeArrayLen(1); err != nil {
			return err
		}

		return e.surrogate(p, v, depth-1)
	case p.op == opArray:
		return e.list(p.elem, addressOf(v), p.length, depth-1)
	case p.access != 0:
		return e.directContainer(p, addressOf(v), depth-1)
	case v.IsNil():
		return e.lib.EncodeNil()
	case p.op == opMap:
		return e.mapping(p, v, depth-1)
	}

	return e.variant(p, v, depth-1)
}

// isEmpty reports whether omitempty leaves v out.
func isEmpty(p *plan, v reflect.Value) bool {
	switch p.op {
	case opString, opBytes, opSlice, opMap:
		return v.Len() == 0
	case opTime:
		return timeIn(v).IsZero()
	case opContainer:
		return isEmpty(p.elem, held(v))
	case opBool, opInt, opUint, opFloat32, opFloat64, opByteArray, opArray, opStruct, opPointer, opUnion, opOpaque, opCodec:
		return v.IsZero() && !p.alwaysWritten()
	}

	return false
}

// mapping writes the entries of a map in iteration order and then sorts them by their encoded keys.
func (e *encoder) mapping(p *plan, v reflect.Value, depth int) error {
	if err := e.lib.EncodeMapLen(v.Len()); err != nil {
		return err
	}

	key, elem := p.key.get(), p.elem.get()
	mark := e.maps.begin()

	key.iter.Reset(v)

	err := e.entries(p, key, elem, depth)

	p.key.put(key)
	p.elem.put(elem)

	if err != nil {
		return err
	}

	if !e.maps.end(e.out, mark) {
		return refuse(Duplicate, -1, "two keys of type %v have the same encoding", p.key.typ)
	}

	return nil
}

func (e *encoder) entries(p *plan, key, elem *scratch, depth int) error {
	for key.iter.Next() {
		s := span{start: len(e.out)}

		key.v.SetIterKey(&key.iter)

		if err := e.key(p.key, key.v); err != nil {
			return under("[]", err)
		}

		s.mid = len(e.out)

		elem.v.SetIterValue(&key.iter)

		if err := e.value(p.elem, elem.v, depth); err != nil {
			return under("[]", err)
		}

		s.end = len(e.out)
		e.maps.add(s)
	}

	return nil
}
