package input

import "strings"

// Tokens returns the lines of a text that are not blank, without surrounding white space. A token
// setting has two during a rotation, each with a byte order mark if two files were joined.
func Tokens(text string) (tokens []string) {
	for line := range strings.Lines(text) {
		if token := strings.TrimSpace(strings.TrimPrefix(line, "\ufeff")); token != "" {
			tokens = append(tokens, token)
		}
	}

	return tokens
}

// FirstToken returns the first of [Tokens], or "". Clients send this token.
func FirstToken(text string) string {
	first, _, _ := strings.Cut(strings.TrimSpace(text), "\n")

	return strings.TrimSpace(first)
}
