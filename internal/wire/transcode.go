package wire

import (
	"reflect"
	"sync"

	"github.com/vmihailenco/msgpack/v5"
)

// A Transcoder decodes an A like [Unmarshal], converts it to a B, and encodes that like [AppendState]. It is meant
// for large numbers of small values: it pools its type information and scratch values, which saves lookups and
// allocations. The zero value is ready to use.
type Transcoder[A, B any] struct{ pool sync.Pool }

type transcoding[A, B any] struct {
	from             A
	to               B
	fromValue, value reflect.Value
	fromPlan, plan   *plan
	decoder          decoder
	encoder          encoder
}

// get returns the scratch state for one conversion, or nil if A or B cannot be encoded.
func (t *Transcoder[A, B]) get() *transcoding[A, B] {
	if x, ok := t.pool.Get().(*transcoding[A, B]); ok {
		return x
	}

	x := &transcoding[A, B]{}
	x.fromValue, x.value = reflect.ValueOf(&x.from).Elem(), reflect.ValueOf(&x.to).Elem()
	x.fromPlan, _ = planOf(x.fromValue.Type())
	x.plan, _ = planOf(x.value.Type())

	if x.fromPlan == nil || x.plan == nil {
		return nil
	}

	x.decoder.lib = msgpack.NewDecoder(&x.decoder)
	x.encoder.lib = msgpack.NewEncoder(&x.encoder)
	x.encoder.anyText = true

	return x
}

func (t *Transcoder[A, B]) put(x *transcoding[A, B]) {
	x.from, x.to = *new(A), *new(B)
	x.decoder.b = nil
	x.decoder.zones = nil
	x.encoder.out = nil

	if x.encoder.maps.size() <= maxPooled {
		t.pool.Put(x)
	}
}

// Append decodes b, applies fn and appends the encoded result to dst. An empty b stands for the zero value. It
// reports false after any failure.
func (t *Transcoder[A, B]) Append(dst, b []byte, l *Limits, fn func(A) (B, error)) ([]byte, bool) {
	x := t.get()
	if x == nil {
		return nil, false
	}
	defer t.put(x)

	if len(b) > 0 && !x.decode(b, l) {
		return nil, false
	}

	var err error
	x.to, err = fn(x.from)
	if err != nil {
		return nil, false
	}

	x.encoder.out = dst
	err = x.encoder.start(x.plan, x.value)

	return x.encoder.out, err == nil
}

func (x *transcoding[A, B]) decode(b []byte, l *Limits) bool {
	d := &x.decoder
	d.b = b
	d.pos = 0
	d.shared = len(b) + 1
	d.limits = l.withDefaults(len(b))
	d.budget = d.limits.Decoded

	return scanWithin(b, &d.limits) == nil && d.value(x.fromPlan, x.fromValue) == nil && d.pos == len(b)
}
