package wire

import (
	"fmt"
	"reflect"
	"sync"

	"github.com/vmihailenco/msgpack/v5"
)

// maxPooled is the largest buffer that a pool keeps, in bytes.
const maxPooled = 1 << 20

var encoders, decoders sync.Pool // of *encoder and *decoder

// Marshal returns the encoding of v, which is a value of a supported type or a
// pointer to one. See the package documentation for the types and the form.
// Equal values give equal bytes. Passing a pointer saves a copy.
//
// The error is an *[Error]: [Unsupported] for a type without a form, [Depth]
// for a value that contains itself or is nested deeper than [MaxDepth],
// [TooLarge] over [MaxEncoded], [UTF8] for a string that is not text. Marshal
// does not apply [Limits]: where a peer's limits matter, [Scan] the result.
//
// No other goroutine may change v meanwhile.
func Marshal(v any) ([]byte, error) { return marshal(nil, v, false) }

// AppendMarshal appends the encoding of v to dst. It is [Marshal] otherwise.
// After an error dst is returned as it was.
func AppendMarshal(dst []byte, v any) ([]byte, error) { return marshal(dst, v, false) }

// AppendState is [AppendMarshal] for application values: strings may hold any bytes, and times keep their zones.
// Decoding such strings or times requires [Limits.AnyText]. Its limits are [MaxTransfer] and [MaxStateDepth].
func AppendState(dst []byte, v any) ([]byte, error) { return marshal(dst, v, true) }

// Lend calls use with the result of [Marshal], in a pooled buffer that use must not keep.
func Lend(v any, use func([]byte) error) error {
	e := getEncoder()
	defer putEncoder(e)

	e.out, e.anyText = e.out[:0], false
	if err := e.top(v); err != nil {
		return err
	}

	return use(e.out)
}

// marshal appends the encoding of v to dst. If dst is nil, it encodes into a pooled buffer and returns an exactly
// sized copy, or the buffer itself if it exceeds [MaxRecord].
func marshal(dst []byte, v any, anyText bool) ([]byte, error) {
	e := getEncoder()
	defer putEncoder(e)

	own := e.out[:0]
	e.out = dst
	if dst == nil {
		e.out = own
	}

	e.anyText = anyText
	err := e.top(v)
	out := e.out

	if dst == nil {
		own = out
	}

	e.out = own

	switch {
	case err != nil:
		return dst, err
	case dst == nil && len(out) <= MaxRecord: // a larger buffer is never reused, so it needs no copy
		out = append(make([]byte, 0, len(out)), out...)
	}

	return out, nil
}

func getEncoder() *encoder {
	if e, ok := encoders.Get().(*encoder); ok {
		return e
	}

	e := new(encoder)
	e.lib = msgpack.NewEncoder(e)

	return e
}

func putEncoder(e *encoder) {
	if cap(e.out)+e.maps.size() <= maxPooled {
		encoders.Put(e)
	}
}

// top writes the value that the caller passed.
func (e *encoder) top(v any) error {
	rv := reflect.ValueOf(v)

	switch {
	case !rv.IsValid():
		return &Error{Class: Unsupported, Offset: -1, Detail: "nil has no type"}
	case rv.Kind() == reflect.Pointer && rv.IsNil():
		return &Error{Class: Unsupported, Offset: -1, Detail: fmt.Sprintf("a nil %T has no value", v)}
	case rv.Kind() == reflect.Pointer:
		p, err := planOf(rv.Type().Elem())
		if err != nil {
			return err
		}

		return e.start(p, rv.Elem())
	}

	p, err := planOf(rv.Type())
	if err != nil {
		return err
	}

	s := p.get() // the encoder needs an addressable value, so copy rv into a pooled one
	defer p.put(s)

	s.v.Set(rv)

	return e.start(p, s.v)
}

// start writes a whole value. An application value is first tried under small limits of size and depth. If it
// exceeds them, it is measured and then encoded again, so that a cycle is refused before it fills the memory and
// the buffer grows only once.
func (e *encoder) start(p *plan, v reflect.Value) error {
	if p.templates.encode(e, v) {
		return nil
	}

	if !e.anyText {
		return e.within(p, v, MaxEncoded, MaxDepth)
	}

	offset := len(e.out)
	if err := e.within(p, v, MaxRecord, MaxDepth); err == nil || ClassOf(err) == Codec {
		return err
	}

	size, err := measure(p, v)
	if err != nil {
		return err
	}

	e.out = Grow(e.out[:offset], size)

	return e.within(p, v, MaxTransfer, MaxStateDepth)
}

func (e *encoder) within(p *plan, v reflect.Value, size, depth int) error {
	e.maps.reset()
	e.limit = len(e.out) + size

	if err := e.value(p, v, depth); err != nil {
		return err
	}

	if len(e.out) > e.limit {
		return tooLong(size)
	}

	return nil
}

// Unmarshal decodes b into v, a pointer to a zero value of a supported type.
// It first runs [Scan] with the limits l. Beyond the checks of Scan it refuses
// whatever the type of v cannot hold exactly: see the package documentation.
// Fields that b does not have stay zero.
//
// Nothing in *v refers to b afterwards. An error is an *[Error], and leaves *v as it was before the call.
func Unmarshal(b []byte, v any, l Limits) error {
	return unmarshal(v, l, &decoding{b: b, shared: len(b) + 1})
}

// UnmarshalOpen is like [Unmarshal], but skips unknown struct fields. Use it for messages that a later version may
// extend with fields that are safe to ignore.
func UnmarshalOpen(b []byte, v any, l Limits) error {
	return unmarshal(v, l, &decoding{b: b, shared: len(b) + 1, open: true})
}

// UnmarshalShared is like [Unmarshal], but a []byte that makes up more than half of b aliases b instead of being
// copied. The caller must not modify b afterwards. Such a slice keeps at most twice its size alive.
func UnmarshalShared(b []byte, v any, l Limits) error {
	return unmarshal(v, l, &decoding{b: b, shared: len(b)/2 + 1})
}

// unmarshal decodes call.b into v.
func unmarshal(v any, l Limits, call *decoding) error {
	d := getDecoder(call)
	defer putDecoder(d)

	rv := reflect.ValueOf(v)
	if rv.Kind() != reflect.Pointer || rv.IsNil() {
		return &Error{Class: Destination, Offset: -1, Detail: fmt.Sprintf("%T is not a pointer to a value", v)}
	}

	rv = rv.Elem()

	p, err := planOf(rv.Type())
	if err != nil {
		return err
	}

	if !rv.IsZero() {
		return &Error{
			Class: Destination, Offset: -1,
			Detail: fmt.Sprintf("the destination %v is not zero: its contents would be merged with the decoded value", rv.Type()),
		}
	}

	l = l.withDefaults(len(d.b))
	d.budget, d.limits = l.Decoded, l
	if p.templates.decode(d, rv) {
		return nil
	}

	if err := scanWithin(d.b, &l); err != nil {
		return err
	}

	d.pos, d.budget = 0, l.Decoded

	err = d.value(p, rv)
	if err == nil && d.pos != len(d.b) {
		err = refuse(Trailing, d.pos, "%d bytes were not decoded", len(d.b)-d.pos)
	}

	if err != nil {
		rv.SetZero()
	}

	return err
}

func getDecoder(call *decoding) *decoder {
	d, ok := decoders.Get().(*decoder)
	if !ok {
		d = new(decoder)
		d.lib = msgpack.NewDecoder(d)
	}

	d.decoding = *call

	return d
}

func putDecoder(d *decoder) {
	d.b, d.zones = nil, nil
	decoders.Put(d)
}
