package phrase

import (
	"regexp"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"
)

var shellSafe = regexp.MustCompile(`^[\w@%+=:,./-]+$`)

// UnsafeRune reports whether r can move a terminal's cursor, change its state or reorder a line.
func UnsafeRune(r rune) bool {
	return unicode.IsControl(r) || unicode.In(r, unicode.Bidi_Control, unicode.Zl, unicode.Zp)
}

// Address returns a process address for one line of output. If its key has control characters or
// ends in a space, it is quoted as a Go string, which the CLI reads back.
func Address(s string) string {
	if strings.ContainsFunc(s, UnsafeRune) || strings.HasSuffix(s, " ") || !utf8.ValidString(s) {
		return strconv.Quote(s)
	}

	return s
}

// Argument returns an address or a name as one word of a suggested shell command.
func Argument(s string) string {
	if shellSafe.MatchString(s) {
		return s
	}

	return "'" + strings.ReplaceAll(Address(s), "'", `'\''`) + "'"
}
