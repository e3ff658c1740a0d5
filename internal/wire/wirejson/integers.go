package wirejson

import (
	"encoding/json"
	"reflect"
	"regexp"
)

// JavaScript and other languages round integers above 2^53, so clients may exchange them as strings.

// Quoted wraps a value for EncodeJSONAs of package schema, which then applies [QuoteIntegers].
type Quoted struct{ Value any }

// QuoteIntegers rewrites the JSON of a value of type t, with its 64-bit and big integers as
// strings. It does not modify b.
func QuoteIntegers(b []byte, t reflect.Type) ([]byte, error) {
	if !json.Valid(b) {
		return nil, FormError("invalid JSON")
	}

	return (&walker{in: b, quote: true}).rewrite(t)
}

// wide reports whether v is an integer type with values that a float64 cannot hold.
func (v *view) wide() bool {
	return v.kind == kindBigInteger || (v.kind == kindInteger && v.typ.Bits() == 64)
}

var quotedInteger = regexp.MustCompile(`^"-?(0|[1-9]\d*)"$`)

// unquoteInteger rewrites the string that began at start as a number.
func (w *walker) unquoteInteger(start int) *FieldError {
	token := w.in[start:w.at]
	if !quotedInteger.Match(token) {
		return formError(`expected a whole number, or one in a string such as "42"`)
	}

	w.replace(start, string(token[1:len(token)-1]))

	return nil
}
