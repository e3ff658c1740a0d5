package redact

import (
	"cmp"
	"crypto/hmac"
	"crypto/sha256"
	"errors"
	"math/rand/v2"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/segue-cluster/segue/internal/wire"
)

var errSame = errors.New("two map keys collide after redaction")

// A replacer traverses a value. The first pass collects the paths of all data, and each later pass replaces the
// data at one path.
type replacer struct {
	secret [sha256.Size]byte
	paths  []string
	only   string // the path to replace; "" in the first pass
	failed bool
}

// maxPath is the length above which a path is cut to its last element. Each distinct path costs a pass over the
// state, so their number must not grow with the depth of a recursive value.
const maxPath = 128

// walk visits the settable value v at path.
func (r *replacer) walk(v reflect.Value, path string) {
	if len(path) > maxPath {
		path = "..." + path[max(strings.LastIndexByte(path, '.')+1, len(path)-maxPath/2):]
	}

	if c := wire.CustomOf(v.Type()); c != nil {
		r.custom(c, v, path)

		return
	}

	if v.Type() == reflect.TypeFor[time.Time]() {
		r.leaf(v, path)

		return
	}

	if m, ok := wire.HeldIn(v); ok {
		r.entries(m, path)

		return
	}

	switch v.Kind() { //nolint:exhaustive // all other kinds are leaves
	case reflect.Pointer:
		if !v.IsNil() {
			r.walk(v.Elem(), path)
		}
	case reflect.Struct:
		for f, field := range v.Fields() {
			if (f.IsExported() || f.Anonymous) && f.Tag.Get("msgpack") != "-" {
				r.walk(field, join(path, f.Name))
			}
		}
	case reflect.Slice, reflect.Array:
		if v.Type().Elem().Kind() == reflect.Uint8 {
			r.leaf(v, path)

			return
		}

		for i := range v.Len() {
			r.walk(v.Index(i), path+"[]")
		}
	case reflect.Map:
		r.entries(v, path)
	default:
		r.leaf(v, path)
	}
}

func join(path, name string) string {
	if path == "" {
		return name
	}

	return path + "." + name
}

// entries visits the keys and values of a map.
func (r *replacer) entries(m reflect.Value, path string) {
	if m.Len() == 0 {
		return
	}

	next := reflect.MakeMapWithSize(m.Type(), m.Len())

	for key, value := range m.Seq2() {
		k, v := reflect.New(key.Type()).Elem(), reflect.New(value.Type()).Elem()
		k.Set(key)
		v.Set(value)
		r.walk(k, path+"{key}")
		r.walk(v, path+"[]")
		next.SetMapIndex(k, v)
	}

	r.failed = r.failed || next.Len() < m.Len()
	m.Set(next)
}

// wholeState is the path of a state that has no fields or elements, such as a string.
const wholeState = "(state)"

// leaf records the path of v in the first pass, and replaces v in the pass for that path.
func (r *replacer) leaf(v reflect.Value, path string) {
	path = cmp.Or(path, wholeState)

	switch {
	case v.IsZero() || v.Kind() == reflect.Bool:
	case r.only == "" && !slices.Contains(r.paths, path):
		r.paths = append(r.paths, path)
	case r.only == path:
		r.set(v)
	}
}

// set replaces v with a pseudorandom value of the same form.
func (r *replacer) set(v reflect.Value) {
	if wire.CustomOf(v.Type()) != nil {
		r.setOpaque(v)

		return
	}

	if t, ok := reflect.TypeAssert[time.Time](v); ok {
		year := uint64(365 * 24 * time.Hour)
		v.Set(reflect.ValueOf(t.Add(-time.Duration(r.number(t.String()) % year))))

		return
	}

	switch v.Kind() { //nolint:exhaustive // only these kinds hold data to replace
	case reflect.String:
		if s := v.String(); utf8.ValidString(s) {
			v.SetString(r.text(s))
		} else {
			b := []byte(s)
			r.set(reflect.ValueOf(b))
			v.SetString(string(b))
		}
	case reflect.Slice, reflect.Array:
		b := v.Bytes()
		stream := r.stream(b)

		for i := range b {
			b[i] = byte(stream.Uint64() & 0xff)
		}
	case reflect.Int, reflect.Int8, reflect.Int16, reflect.Int32, reflect.Int64:
		v.SetInt(scrambleInteger(r, strconv.FormatInt(v.Int(), 10), v.Type().Bits(), strconv.ParseInt))
	case reflect.Uint, reflect.Uint8, reflect.Uint16, reflect.Uint32, reflect.Uint64:
		v.SetUint(scrambleInteger(r, strconv.FormatUint(v.Uint(), 10), v.Type().Bits(), strconv.ParseUint))
	case reflect.Float32, reflect.Float64:
		v.SetFloat(v.Float() * (0.5 + float64(r.number(strconv.FormatFloat(v.Float(), 'g', -1, 64))%1000)/1000))
	}
}

// scrambleInteger returns a pseudorandom integer with the same sign and number of digits. It retries until the
// result fits in the given number of bits.
func scrambleInteger[N int64 | uint64](r *replacer, digits string, bits int, parse func(string, int, int) (N, error)) N {
	for attempt := 0; ; attempt++ {
		padded := digits + strings.Repeat(" ", attempt) // the text seeds the generator, so padding changes the result
		if n, err := parse(r.text(padded)[:len(digits)], 10, bits); err == nil {
			return n
		}
	}
}

// number derives a pseudorandom number from value and the secret.
func (r *replacer) number(value string) uint64 { return r.stream([]byte(value)).Uint64() }

// stream derives a cryptographically strong generator from value and the secret.
func (r *replacer) stream(value []byte) *rand.ChaCha8 {
	mac := hmac.New(sha256.New, r.secret[:])
	mac.Write(value)

	return rand.NewChaCha8([sha256.Size]byte(mac.Sum(nil)))
}

// text replaces letters by letters and digits by digits. The first digit is never
// 0, so that a number keeps its length.
func (r *replacer) text(s string) string {
	out := []rune(s)
	digits, stream := 0, r.stream([]byte(s))

	for i, c := range out {
		n := stream.Uint64()

		switch {
		case unicode.IsDigit(c) && digits == 0:
			out[i] = '1' + rune(n%9)
			digits++
		case unicode.IsDigit(c):
			out[i] = '0' + rune(n%10)
		case unicode.IsUpper(c):
			out[i] = 'A' + rune(n%26)
		case unicode.IsLetter(c):
			out[i] = 'a' + rune(n%26)
		}
	}

	return string(out)
}
