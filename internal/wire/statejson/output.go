package statejson

import (
	"fmt"
	"strings"
	"unicode/utf8"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/membudget"
)

// bufferGrowth is the memory that a buffer takes while it grows, as a multiple of its content.
const bufferGrowth = 3

var errTooLarge = fmt.Errorf("it has more than %d MiB as JSON: %w", MaxBytes>>20, segue.ErrTooLarge)

// An output collects JSON within [MaxBytes] and its claim. After an error it discards everything.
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

// fits claims room for more JSON.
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

// name begins a member.
func (o *output) name(s string) {
	o.separate()
	o.quote(s)
	o.write(":")
}

// quote writes valid UTF-8 in parts, because escapes can make it six times as long.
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
