package schema

import (
	"errors"
	"fmt"
	"math"
	"reflect"
)

// ErrDoesNotFit declares that a step refuses a value on purpose, because the other version cannot
// represent it. [Widen] and [Narrow] return it, and a conversion function may wrap it. The process
// cannot move, as after any error, but package schematest accepts the refusal.
var ErrDoesNotFit = errors.New("the value does not fit")

// A Number is a numeric type that [Widen] and [Narrow] support.
type Number interface {
	~int | ~int8 | ~int16 | ~int32 | ~int64 | ~uint | ~uint8 | ~uint16 | ~uint32 | ~uint64 | ~float32 | ~float64
}

// Widen converts a number of type A to type B, which must be able to hold every A. A downgrade
// fails if the number does not fit in A; it is never truncated or rounded.
func Widen[A, B Number](field string) Op {
	o := conversion(field, OpDoc{
		Text: fmt.Sprintf("widen %s from %s to %s", field, reflect.TypeFor[A](), reflect.TypeFor[B]()),
	}, exactly[A, B], exactly[B, A])
	o.fits(contains[A, B]())

	return o
}

// Narrow is the reverse of [Widen]: A must be able to hold every B. An upgrade fails if the
// number does not fit in B.
func Narrow[A, B Number](field string) Op {
	o := conversion(field, OpDoc{
		Text: fmt.Sprintf("narrow %s from %s to %s", field, reflect.TypeFor[A](), reflect.TypeFor[B]()),
	}, exactly[A, B], exactly[B, A])
	o.fits(contains[B, A]())

	return o
}

// fits makes [Define] report err, if there is one.
func (o *op) fits(err error) {
	if err != nil {
		o.shape = func(Fields, Direction) error { return err }
	}
}

// exactly converts a number, and fails if that would change its value. NaN converts to NaN.
func exactly[A, B Number](a A) (B, error) {
	b := B(a)
	if (A(b) != a && (a == a || b == b)) || math.Signbit(float64(a)) != math.Signbit(float64(b)) {
		return 0, fmt.Errorf("%w: the number overflows %s", ErrDoesNotFit, reflect.TypeFor[B]())
	}

	return b, nil
}

// contains returns an error unless type B can hold every value of type A.
func contains[A, B Number]() error {
	a, b := reflect.TypeFor[A](), reflect.TypeFor[B]()
	if !spanOf(b).holds(spanOf(a)) {
		return fmt.Errorf("not every %s fits in a %s: use Narrow, Widen or Convert", a, b)
	}

	return nil
}

// A span is the range of a number: its bits without the sign, whether it has a
// sign, and whether it has an exponent.
type span struct {
	bits          int
	signed, float bool
}

// holds reports whether s includes every value of o.
func (s span) holds(o span) bool {
	return s.bits >= o.bits && (s.signed || !o.signed) && (s.float || !o.float)
}

func spanOf(t reflect.Type) span {
	switch t.Kind() { //nolint:exhaustive // the remaining numeric kinds are unsigned integers, handled below
	case reflect.Float32:
		return span{24, true, true}
	case reflect.Float64:
		return span{53, true, true}
	case reflect.Int: // treated as 64 bits on every platform
		return span{63, true, false}
	case reflect.Uint:
		return span{64, false, false}
	case reflect.Int8, reflect.Int16, reflect.Int32, reflect.Int64:
		return span{t.Bits() - 1, true, false}
	}

	return span{t.Bits(), false, false}
}
