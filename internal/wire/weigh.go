package wire

import (
	"math/bits"
	"reflect"
)

// Weigh estimates the encoded size of the value that v points to, excluding the entries of containers. It samples
// up to the given number of values and extrapolates to the rest. The size is 0 for a type that cannot be encoded.
func Weigh(v any, most int) int { return weigh(v, scales{left: most}) }

// WeighAll is like [Weigh], but includes the entries of containers.
func WeighAll(v any, most int) int { return weigh(v, scales{left: most, containers: true}) }

// Footprint estimates the heap memory of the value that v points to. It samples like [WeighAll].
func Footprint(v any, most int) int {
	return weigh(v, scales{left: most, containers: true, heap: true})
}

func weigh(v any, s scales) int {
	t := reflect.TypeOf(v)
	if t == nil || t.Kind() != reflect.Pointer {
		return 0
	}

	p, err := planOf(t.Elem())
	if err != nil || reflect.ValueOf(v).IsNil() {
		return 0
	}

	return s.value(p, reflect.ValueOf(v).Elem())
}

// A scales estimates encoded sizes until its budget of sampled values is spent.
type scales struct {
	left       int
	containers bool // include the entries of containers
	heap       bool // add the allocations that hold the values in memory
}

// allocation returns the size of the memory that a pointer, slice or map refers to directly, if s counts it.
func (s *scales) allocation(p *plan, v reflect.Value) int {
	const mapHeader, leastSlots = 48, 8

	switch {
	case !s.heap || p.op == opArray || v.IsNil():
		return 0
	case p.op == opPointer:
		return p.elem.size
	case p.op == opSlice:
		return v.Cap() * p.elem.size
	case v.Len() == 0:
		return mapHeader
	}

	return mapHeader + max(leastSlots, v.Len()*3/2)*(p.key.size+p.elem.size+1)
}

func (s *scales) value(p *plan, v reflect.Value) int {
	if s.left <= 0 {
		return 1
	}

	s.left--

	switch p.op {
	case opContainer:
		if s.containers {
			return s.value(p.elem, held(v))
		}

		return 1
	case opBool:
		return 1
	case opInt:
		n := v.Int()

		return numberSize(uint64(n ^ n>>63))
	case opUint:
		return numberSize(v.Uint())
	case opFloat32:
		return 5
	case opFloat64, opTime:
		return 9
	case opString, opBytes, opByteArray:
		return 1 + v.Len()
	case opPointer:
		if v.IsNil() {
			return 1
		}

		return s.allocation(p, v) + s.value(p.elem, v.Elem())
	case opUnion:
		return s.variant(p, v)
	case opOpaque, opCodec:
		return s.memory(v)
	case opSlice, opArray:
		return s.allocation(p, v) + s.list(p, v)
	case opMap:
		return s.allocation(p, v) + s.mapping(p, v)
	case opStruct:
		n := 1

		for i := range p.fields {
			f := &p.fields[i]
			n += len(f.key) + s.value(f.plan, f.in(v))
		}

		return n
	}

	panic("wire: a plan without op")
}

func (s *scales) list(p *plan, v reflect.Value) int {
	n := 0
	seen := 0
	least := s.left / 2 // reserve half the budget for the values after the list

	for ; seen < v.Len() && s.left > least; seen++ {
		n += s.value(p.elem, v.Index(scatter(seen, v.Len())))
	}

	return 1 + all(n, seen, v.Len())
}

func (s *scales) mapping(p *plan, v reflect.Value) int {
	n := 0
	seen := 0
	least := s.left / 2

	if m, ok := reflect.TypeAssert[map[string]string](v); ok && 2*len(m) <= least {
		for key, elem := range m {
			n += 2 + len(key) + len(elem)
		}

		s.left -= 2 * len(m)

		return 1 + n
	}

	key, elem := p.key.get(), p.elem.get()
	defer p.key.put(key)
	defer p.elem.put(elem)

	for iter := v.MapRange(); s.left > least && iter.Next(); seen++ {
		key.v.SetIterKey(iter)
		elem.v.SetIterValue(iter)
		n += s.value(p.key, key.v) + s.value(p.elem, elem.v)
	}

	return 1 + all(n, seen, v.Len())
}

// memory estimates a value with a custom encoding from the data it refers to, without running its codec.
func (s *scales) memory(v reflect.Value) int {
	s.left--
	if s.left <= 0 || !v.IsValid() {
		return 1
	}

	n := 0
	seen := 0
	least := s.left / 2

	switch v.Kind() { //nolint:exhaustive // other kinds refer to no further data to count
	case reflect.String:
		return 1 + v.Len()
	case reflect.Pointer, reflect.Interface:
		return s.memory(v.Elem())
	case reflect.Struct:
		for f, field := range v.Fields() {
			// Skip locks, atomics, time zones and protobuf internals, which other goroutines may be changing.
			if pkg := f.Type.PkgPath(); pkg != "sync" && pkg != "sync/atomic" && pkg != "time" && pkg != protoRuntime {
				n += s.memory(field)
			}
		}

		return max(n, int(v.Type().Size())/2)
	case reflect.Slice, reflect.Array:
		for ; seen < v.Len() && s.left > least; seen++ {
			n += s.memory(v.Index(seen))
		}

		return 1 + all(n, seen, v.Len())
	case reflect.Map: // do not iterate: a concurrent write under the type's own lock would crash the program
		return 1 + v.Len()*int(v.Type().Key().Size()+v.Type().Elem().Size())
	}

	return int(v.Type().Size())
}

const protoRuntime = "google.golang.org/protobuf/internal/impl"

func (s *scales) variant(p *plan, v reflect.Value) int {
	if !v.IsNil() {
		if name, err := p.custom.Variant(v); err == nil {
			return 2 + len(name) + s.value(p.variants[name], v.Elem())
		}
	}

	return 1
}

// scatter permutes the indexes of a list, so that a sample is not limited to its oldest elements.
func scatter(i, length int) int {
	const prime = 2654435761

	return int(uint64(i) * prime % uint64(length))
}

// all extrapolates from a sample of seen values with n bytes to the size of the whole collection.
func all(n, seen, of int) int {
	if seen == 0 {
		return of
	}

	return int(float64(n) / float64(seen) * float64(of))
}

// numberSize returns the approximate size of an encoded integer.
func numberSize(n uint64) int {
	if n < 1<<7 {
		return 1
	}

	return 1 + (bits.Len64(n)+7)/8
}
