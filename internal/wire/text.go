package wire

import (
	"strings"
	"unicode/utf8"
)

// Clip makes a human-readable text safe for [Marshal]: it replaces invalid UTF-8, and truncates the result to most
// bytes. Use it for any text that comes from application code.
func Clip(s string, most int) string {
	s = strings.ToValidUTF8(s, string(utf8.RuneError))
	if len(s) <= most {
		return s
	}

	const rest = "..."

	cut := max(most-len(rest), 0)
	for cut > 0 && !utf8.RuneStart(s[cut]) {
		cut--
	}

	return s[:cut] + rest[:min(len(rest), most)]
}
