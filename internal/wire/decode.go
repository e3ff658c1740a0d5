package wire

import (
	"fmt"
	"io"
	"math"
	"reflect"
	"time"
	"unicode/utf8"

	"github.com/vmihailenco/msgpack/v5"
)

// A decoder lets the msgpack library read bytes that have passed [Scan], one value at a time. It first checks each
// value's msgpack header (head) against the destination, because the library converts and truncates silently.
type decoder struct {
	decoding

	lib *msgpack.Decoder // reads from b
}

// decoding is the state of one call.
type decoding struct {
	b      []byte
	pos    int // offset of the next byte in b
	limits Limits
	budget int  // bytes of memory that may still be allocated
	shared int  // decoded byte slices of at least this length alias b
	open   bool // skip unknown struct fields
	dry    bool // only validate, without building values
	zones  map[string]*zone
}

// Read implements [io.Reader] for the library.
func (d *decoder) Read(b []byte) (int, error) {
	if d.pos == len(d.b) {
		return 0, io.EOF
	}

	n := copy(b, d.b[d.pos:])
	d.pos += n

	return n, nil
}

// ReadByte implements [io.ByteScanner] for the library.
func (d *decoder) ReadByte() (byte, error) {
	if d.pos == len(d.b) {
		return 0, io.EOF
	}

	d.pos++

	return d.b[d.pos-1], nil
}

// UnreadByte implements [io.ByteScanner] for the library.
func (d *decoder) UnreadByte() error {
	d.pos--

	return nil
}

func (d *decoder) refuse(c Class, format string, args ...any) error {
	return refuse(c, d.pos, format, args...)
}

// take charges h.n values of size bytes each to the memory budget.
func (d *decoder) take(h head, size int) error {
	if size > 0 && h.n > d.budget/size {
		return refuse(Budget, d.pos-h.size, "the decoded value exceeds the memory limit: it needs another %d x %d bytes", h.n, size)
	}

	d.budget -= h.n * size

	return nil
}

// head returns the head of the next value.
func (d *decoder) head() head {
	h, ok := readHead(d.b[d.pos:])
	if !ok {
		panic("wire: decoding bytes that were not scanned")
	}

	return h
}

// peek returns the head of the next value, which must be of kind k.
func (d *decoder) peek(k kind, p *plan) (head, error) {
	h := d.head()
	if h.kind != k {
		return h, d.refuse(Type, "found %v, want %v for %v", h.kind, k, p.typ)
	}

	return h, nil
}

// expect is peek that consumes the head.
func (d *decoder) expect(k kind, p *plan) (head, error) {
	h, err := d.peek(k, p)
	d.pos += h.size

	return h, err
}

// isNil reads the next value if it is nil.
func (d *decoder) isNil() bool {
	if d.b[d.pos] != codeNil {
		return false
	}

	d.pos++

	return true
}

// body reads the n bytes that belong to the last head.
func (d *decoder) body(n int) []byte {
	d.pos += n

	return d.b[d.pos-n : d.pos : d.pos]
}

// value reads the next value into the zero value v.
func (d *decoder) value(p *plan, v reflect.Value) error {
	switch p.op {
	case opBool:
		return d.boolean(p, v)
	case opInt, opUint:
		return d.integer(p, v)
	case opFloat32, opFloat64:
		return d.float(p, v)
	case opOpaque, opCodec:
		return d.surrogate(p, v)
	case opUnion:
		return d.variant(p, v)
	case opString:
		return d.text(p, v)
	case opBytes:
		return d.bytes(p, v)
	case opByteArray:
		return d.byteArray(p, v)
	case opTime:
		return d.time(p, v)
	case opPointer:
		return d.pointer(p, v)
	case opSlice:
		return d.slice(p, v)
	case opArray:
		return d.array(p, v)
	case opMap:
		return d.mapping(p, v)
	case opStruct:
		return d.structure(p, v)
	case opContainer:
		if d.dry {
			return d.mapping(p.elem, v)
		}

		x := reflect.New(p.elem.typ)
		err := d.value(p.elem, x.Elem())
		contentOf(v).Hold(x.Interface())

		return err
	}

	panic("wire: a plan without op")
}

func (d *decoder) boolean(p *plan, v reflect.Value) error {
	if _, err := d.peek(kindBool, p); err != nil {
		return err
	}

	x, err := d.lib.DecodeBool()
	v.SetBool(x)

	return err
}

func (d *decoder) integer(p *plan, v reflect.Value) error {
	start, k := d.pos, codes[d.b[d.pos]].kind
	if k != kindInt && k != kindUint {
		return d.refuse(Type, "found %v, want an integer for %v", k, p.typ)
	}

	// The library casts between int64 and uint64 without a range check. A result with its top bit set is therefore
	// correct only if the encoded integer and the destination are both signed or both unsigned.
	if p.op == opInt {
		if x, err := d.lib.DecodeInt64(); (x >= 0 || k == kindInt) && !v.OverflowInt(x) {
			v.SetInt(x)

			return err
		}
	} else if x, err := d.lib.DecodeUint64(); (x <= math.MaxInt64 || k == kindUint) && !v.OverflowUint(x) {
		v.SetUint(x)

		return err
	}

	return refuse(Range, start, "the integer does not fit %v", p.typ)
}

func (d *decoder) float(p *plan, v reflect.Value) error {
	start, k := d.pos, codes[d.b[d.pos]].kind
	if k != kindFloat32 && k != kindFloat64 {
		return d.refuse(Type, "found %v, want a float for %v", k, p.typ)
	}

	x, err := d.lib.DecodeFloat64()
	if p.op == opFloat32 && math.Float64bits(float64(float32(x))) != math.Float64bits(x) {
		return refuse(Range, start, "the float does not fit %v", p.typ)
	}

	v.SetFloat(x)

	return err
}

func (d *decoder) text(p *plan, v reflect.Value) error {
	start := d.pos

	h, err := d.expect(kindString, p)
	if err != nil {
		return err
	}

	if err := d.take(h, 1); err != nil {
		return err
	}

	switch b := d.body(h.n); {
	case !d.limits.AnyText && !utf8.Valid(b):
		return refuse(UTF8, start, "a string of %d bytes", h.n)
	case !d.dry:
		v.SetString(stringOf(b))
	}

	return nil
}

func (d *decoder) bytes(p *plan, v reflect.Value) error {
	if d.isNil() {
		return nil
	}

	h, err := d.expect(kindBin, p)
	if err != nil {
		return err
	}

	if err := d.take(h, 1); err != nil {
		return err
	}

	b := d.body(h.n)
	if d.dry {
		return nil
	}

	if h.n < d.shared {
		b = Append(make([]byte, 0, h.n), b)
	}

	v.SetBytes(b)

	return nil
}

func (d *decoder) byteArray(p *plan, v reflect.Value) error {
	h, err := d.expect(kindBin, p)
	if err != nil {
		return err
	}

	if h.n != p.length {
		return refuse(Length, d.pos-h.size, "%d bytes, want %d for %v", h.n, p.length, p.typ)
	}

	return d.lib.ReadFull(v.Bytes())
}

func (d *decoder) time(p *plan, v reflect.Value) error {
	h, err := d.peek(kindExt, p) // Scan has rejected all msgpack extensions except valid times
	if err != nil {
		return err
	}

	if d.b[d.pos+h.size-1] == extTime {
		t, err := d.lib.DecodeTime()
		*addressAs[*time.Time](v) = t.UTC()

		return err
	}

	d.pos += h.size
	t, encoded, _ := readZoned(d.body(h.n))

	z := d.zones[string(encoded)]
	if z == nil {
		if most := max(d.limits.Decoded, DefaultDecoded) / zoneCost; len(d.zones) == most {
			return d.refuse(Budget, "more than %d distinct time zones", most)
		}

		if d.zones == nil {
			d.zones = map[string]*zone{}
		}

		key := string(encoded)
		z = zones.get(key)
		d.zones[key] = z
	}

	*addressAs[*time.Time](v) = z.place(t)

	return nil
}

func (d *decoder) pointer(p *plan, v reflect.Value) error {
	if d.isNil() {
		return nil
	}

	if err := d.take(head{n: 1}, p.elem.size); err != nil {
		return err
	}

	if d.dry {
		return d.pass(p.elem, 1)
	}

	v.Set(reflect.New(p.elem.typ))

	return d.value(p.elem, v.Elem())
}

func index(i int) string { return fmt.Sprintf("[%d]", i) }
