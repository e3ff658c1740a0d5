package render

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/segue-cluster/segue/internal/text/phrase"
)

var (
	addressPrefix = regexp.MustCompile(`^[a-z][a-z0-9_-]*/`)
	ownColor      = regexp.MustCompile("\x1b\\[(0|3[123])m")
)

// Address formats a process address for one line of output. It quotes the address if the key has control
// characters or ends in a space. [ParseAddress] reads it back.
func Address(s string) string { return phrase.Address(s) }

// ParseAddress undoes the quoting of [Address]. Other text is unchanged. A kind cannot start with
// a quote, so there is no ambiguity.
func ParseAddress(s string) string {
	if plain, err := strconv.Unquote(s); err == nil && s[0] == '"' && addressPrefix.MatchString(plain) {
		return plain
	}

	return s
}

// Argument formats an address or a name as one word of a suggested shell command.
func Argument(s string) string { return phrase.Argument(s) }

// Cell makes s safe for a single line. An empty string becomes "-".
func Cell(s string) string {
	switch {
	case s == "":
		return "-"
	case addressPrefix.MatchString(s):
		return Address(s)
	}

	return strings.ReplaceAll(Printable(s), "\n", " ")
}

// Printable shows control characters other than newline as escapes, and a tab as a space, so that
// text from a cluster cannot control the terminal.
func Printable(s string) string {
	var b strings.Builder

	for s != "" {
		r, size := utf8.DecodeRuneInString(s)

		switch {
		case r == '\t':
			b.WriteByte(' ')
		case r != '\n' && phrase.UnsafeRune(r), r == utf8.RuneError && size == 1:
			b.WriteString(strings.Trim(strconv.Quote(s[:size]), `"`))
		default:
			b.WriteString(s[:size])
		}

		s = s[size:]
	}

	return b.String()
}

// safe applies [Printable] to text just before it is written, but keeps this package's own color codes.
func (p *Printer) safe(text string) string {
	if !p.color() {
		return Printable(text)
	}

	var b strings.Builder

	at := 0

	for _, color := range ownColor.FindAllStringIndex(text, -1) {
		b.WriteString(Printable(text[at:color[0]]) + text[color[0]:color[1]])
		at = color[1]
	}

	return b.String() + Printable(text[at:])
}

// escapeJSON escapes the characters that encoding/json leaves raw although terminals interpret
// them or YAML forbids them. They can occur only inside strings.
func escapeJSON(b []byte) []byte {
	out := make([]byte, 0, len(b))

	for _, r := range string(b) {
		if (r >= 0x7f && phrase.UnsafeRune(r)) || r == 0xfffe || r == 0xffff || r == 0xfeff {
			out = fmt.Appendf(out, `\u%04x`, r)
		} else {
			out = utf8.AppendRune(out, r)
		}
	}

	return out
}
