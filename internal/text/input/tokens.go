package input

import "strings"

// Tokens returns the non-blank lines of a text, without surrounding white space. While a bearer token is rotated,
// its setting holds the old and the new token on separate lines. Any line may start with a byte order mark, which
// is removed, because the text may be two concatenated files.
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
	if tokens := Tokens(text); len(tokens) > 0 {
		return tokens[0]
	}

	return ""
}
