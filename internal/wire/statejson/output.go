package statejson

import (
	"fmt"
	"strings"
	"unicode/utf8"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/base/membudget"
)

// bufferGrowth is the memory that a buffer takes while it grows, as a multiple of its content.
const bufferGrowth = 3

var errTooLarge = fmt.Errorf("it has more than %d MiB as JSON: %w", MaxBytes>>20, segue.ErrTooLarge)

// An output collects up to [MaxBytes] of JSON, and charges its buffer to the request's memory budget. After an
// error it ignores all writes.
type output struct {
	memory *membudget.Claim
	json   []byte
	err    error
}

// take claims memory, and reports whether there has been no error.
func (o *output) take(bytes int) bool {
	if o.err == nil {
		o.err = o.memory.Take(bytes)
	}

	return o.err == nil
}

// fits reports whether that many more bytes of JSON are within the limits, and claims the memory for them.
func (o *output) fits(bytes int) bool {
	if o.err == nil && len(o.json)+bytes > MaxBytes {
		o.err = errTooLarge
	}

	return o.take(bufferGrowth * bytes)
}

func (o *output) write(s string) {
	if o.fits(len(s)) {
		o.json = append(o.json, s...)
	}
}

func (o *output) writeRaw(r raw) {
	if o.fits(len(r)) {
		o.json = append(o.json, r...)
	}
}

// separate writes the comma before any element or member but the first.
func (o *output) separate() {
	if last := len(o.json) - 1; o.err == nil && o.json[last] != '[' && o.json[last] != '{' {
		o.write(",")
	}
}

// name begins a member of a JSON object by writing its name.
func (o *output) name(s string) {
	o.separate()
	o.quote(s)
	o.write(":")
}

// quote writes s, which must be valid UTF-8, as a JSON string. Escaping can make s six times as long, so quote
// works in small parts and checks the limits for each.
func (o *output) quote(s string) {
	const partBytes = 4 << 10

	o.write(`"`)

	for s != "" && o.err == nil {
		n := min(len(s), partBytes)
		for n < len(s) && !utf8.RuneStart(s[n]) {
			n++
		}

		if strings.ContainsFunc(s[:n], func(r rune) bool { return r < ' ' || r > '~' || r == '"' || r == '\\' }) {
			quoted := format(s[:n])
			o.writeRaw(quoted[1 : len(quoted)-1])
		} else {
			o.write(s[:n])
		}

		s = s[n:]
	}

	o.write(`"`)
}
