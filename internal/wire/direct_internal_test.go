package wire

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"reflect"
	"strings"
	"testing"
	"time"
)

// reflective is the traversal by reflection alone, with every head and scalar written by the
// library. Its bytes are those of all released versions.
func reflective(e *encoder, p *plan, v reflect.Value) error {
	switch {
	case p.op == opString:
		return e.lib.EncodeString(v.String())
	case (p.op == opPointer || p.op == opSlice || p.op == opMap) && v.IsNil():
		return e.lib.EncodeNil()
	case p.op == opPointer:
		return reflective(e, p.elem, v.Elem())
	case p.op == opSlice, p.op == opArray:
		e.lib.EncodeArrayLen(v.Len())

		for i := range v.Len() {
			reflective(e, p.elem, v.Index(i))
		}
	case p.op == opMap:
		var pairs []Field

		for key, value := range v.Seq2() {
			pairs = append(pairs, Field{Name: reflectiveBytes(Addressable(key)), Value: reflectiveBytes(Addressable(value))})
		}

		e.out = JoinPairs(e.out, pairs)
	case p.op == opStruct:
		var fields []Field

		for _, f := range p.fields {
			if !f.omit || !isEmpty(f.plan, f.in(v)) {
				fields = append(fields, Field{Name: []byte(f.name), Value: reflectiveBytes(f.in(v))})
			}
		}

		e.out = JoinMap(e.out, fields)
	default:
		return e.value(p, v, MaxDepth)
	}

	return nil
}

func reflectiveBytes(v reflect.Value) []byte {
	e := getEncoder()
	e.out = nil
	e.limit = MaxEncoded
	e.anyText = true
	p, _ := planOf(v.Type())
	reflective(e, p, v)

	return e.out
}

type (
	directLabel  string
	directCounts map[string]int64
	directInner  struct {
		_    byte
		Deep int64 `msgpack:",omitempty"`
	}
	directOuter struct {
		_           int16
		directInner //nolint:embeddedstructfieldcheck // its offset must not be zero
		Small       int8
		Skip        *int `msgpack:"-"`
		Text        string
	}
)

var directLeaves = []reflect.Type{
	reflect.TypeFor[string](), reflect.TypeFor[directLabel](), reflect.TypeFor[int](), reflect.TypeFor[int64](), reflect.TypeFor[uint64](),
	reflect.TypeFor[int8](), reflect.TypeFor[int32](), reflect.TypeFor[uint16](), reflect.TypeFor[bool](), reflect.TypeFor[float32](),
	reflect.TypeFor[float64](), reflect.TypeFor[[]byte](), reflect.TypeFor[[3]byte](), reflect.TypeFor[time.Time](), reflect.TypeFor[struct{}](),
	reflect.TypeFor[map[string]string](), reflect.TypeFor[map[string]int](), reflect.TypeFor[directCounts](), reflect.TypeFor[directOuter](),
	reflect.TypeFor[uint8](), reflect.TypeFor[uint32](), reflect.TypeFor[[0]byte](),
}

func pick[T any](r *rand.Rand, list ...T) T { return list[r.IntN(len(list))] }

func drawType(r *rand.Rand, depth int) reflect.Type {
	if depth == 0 {
		return pick(r, directLeaves...)
	}

	elem := drawType(r, r.IntN(depth))

	switch r.IntN(6) {
	case 0:
		return reflect.SliceOf(elem)
	case 1:
		return reflect.ArrayOf(r.IntN(3), elem)
	case 2:
		return reflect.MapOf(pick(r, directLeaves[:6]...), elem)
	case 3:
		if k := elem.Kind(); k != reflect.Pointer && k != reflect.Slice && k != reflect.Map {
			return reflect.PointerTo(elem)
		}
	}

	fields := make([]reflect.StructField, pick(r, 1, 2, 5, 15, 16, 17))
	for i := range fields {
		fields[i] = reflect.StructField{
			Name: fmt.Sprint("F", strings.Repeat("x", pick(r, 0, 3, 33)), i), Type: drawType(r, r.IntN(depth)),
			Tag: pick[reflect.StructTag](r, "", `msgpack:",omitempty"`),
		}
	}

	return reflect.StructOf(fields)
}

// fill gives v a value near the boundaries between the forms of msgpack.
func fill(r *rand.Rand, v reflect.Value) {
	number := pick[int64](r, 0, 1, 31, 32, 127, 128, 255, 256, 1<<16, 1<<32, 1<<63-1)*pick[int64](r, 1, -1) - r.Int64N(2)

	switch k := v.Kind(); {
	case r.IntN(6) == 0 || (!v.CanSet() && k != reflect.Struct):
	case v.Type() == reflect.TypeFor[time.Time]():
		v.Set(reflect.ValueOf(time.Unix(number%(1<<36), r.Int64N(2)).UTC()))
	case v.CanInt():
		v.SetInt(number)
	case v.CanUint():
		v.SetUint(uint64(number))
	case v.CanFloat():
		v.SetFloat(float64(number) / 3)
	case k == reflect.Bool:
		v.SetBool(true)
	case k == reflect.String:
		v.SetString(strings.Repeat(pick(r, "a", "b", "c", "\xff"), pick(r, 1, 2, 3, 4, 5, 6, 7, 31, 32, 255, 256)))
	case k == reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		fill(r, v.Elem())
	case k == reflect.Struct:
		for _, field := range v.Fields() {
			fill(r, field)
		}
	case k == reflect.Map:
		v.Set(reflect.MakeMap(v.Type()))

		for range pick(r, 0, 1, 3, 3, 20, 30) {
			key, value := reflect.New(v.Type().Key()).Elem(), reflect.New(v.Type().Elem()).Elem()
			fill(r, key)
			fill(r, value)
			v.SetMapIndex(key, value)
		}
	default:
		if k == reflect.Slice {
			n := pick(r, 0, 1, 2, 2, 15, 16)
			v.Set(reflect.MakeSlice(v.Type(), n, n+1))
		}

		for i := range v.Len() {
			fill(r, v.Index(i))
		}
	}
}

func FuzzDirectEqualsReflection(f *testing.F) {
	for seed := range uint64(400) {
		f.Add(seed)
	}

	f.Fuzz(func(t *testing.T, seed uint64) {
		r := rand.New(rand.NewPCG(seed, 0))
		v := reflect.New(drawType(r, 3))
		fill(r, v.Elem())

		got, err := AppendState(nil, v.Interface())
		if want := reflectiveBytes(v.Elem()); err != nil || !bytes.Equal(got, want) {
			t.Fatalf("%v:\n got %x, %v\nwant %x", v.Type(), got, err, want)
		}
	})
}
