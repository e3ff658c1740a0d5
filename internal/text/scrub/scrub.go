// Package scrub removes credentials from URLs and connection strings before they are logged,
// stored or shown. It works on the text, so it also handles URLs that do not parse.
package scrub

import (
	"regexp"
	"slices"
	"strings"
)

// Mask replaces each secret.
const Mask = "xxxxx"

// A Span is the byte range of a secret.
type Span struct{ Start, End int }

var (
	scheme    = regexp.MustCompile(`[A-Za-z][A-Za-z0-9+.-]*://`)
	hostPort  = regexp.MustCompile(`^(\[[^\]]*\]|[^:]*)(:[0-9]*)?$`)
	urlInText = regexp.MustCompile(`[A-Za-z][A-Za-z0-9+.-]*://\S*[^\s"'.,:;)]`)
	// A password in a keyword/value connection string, as in "host=db password='a b'".
	keyword = regexp.MustCompile(`(?i)(\b\w*(?:password|passwd|pwd)\s*=\s*)('(?:[^'\\]|\\.)*'?|"[^"]*"?|\S+)`)
)

// public reports whether the value of a query parameter may be shown. A secret can be passed under any name, so
// every parameter that is not listed here is masked.
func public(name string) bool {
	return slices.Contains([]string{"query", "time", "timeout", "sslmode", "host", "port", "dbname"}, name)
}

// Secrets returns the parts of a URL that may be credentials, in order: the user information and
// the values of all but a few well-known query parameters.
func Secrets(url string) []Span {
	var spans []Span

	at := 0
	if m := scheme.FindStringIndex(url); m != nil && !strings.ContainsAny(url[:m[0]], "?@") {
		at = m[1]
	}

	if n := userinfoLen(url[at:]); n > 0 {
		spans = append(spans, Span{at, at + n})
		at += n
	}

	query := strings.IndexAny(url[at:], "?#")
	if query < 0 {
		return spans
	}

	at += query + 1

	for pair := range strings.SplitSeq(url[at:], "&") {
		switch name, value, ok := strings.Cut(pair, "="); {
		case pair == "", public(name):
		case !ok, strings.Trim(value, "=") == "": // a bare token, perhaps with base64 padding
			spans = append(spans, Span{at, at + len(pair)})
		default:
			spans = append(spans, Span{at + len(name) + 1, at + len(pair)})
		}

		at += len(pair) + 1
	}

	return spans
}

// userinfoLen returns the length of the user information at the start of s, without the "@".
func userinfoLen(s string) int {
	authority := s
	if end := strings.IndexAny(s, "/?#"); end >= 0 {
		authority = s[:end]
	}

	at := strings.LastIndex(authority, "@")
	if !hostPort.MatchString(authority[at+1:]) {
		at = max(at, strings.LastIndex(s, "@")) // the password has an unescaped "/", "?" or "#"
	}

	return max(at, 0)
}

// URL masks the [Secrets] of a URL. The path is kept; use [Origin] if it may be a secret too.
func URL(url string) string {
	var b strings.Builder

	at := 0

	for _, s := range Secrets(url) {
		b.WriteString(url[at:s.Start] + Mask)
		at = s.End
	}

	return b.String() + url[at:]
}

// Origin returns the scheme and host of a URL. Use it for webhooks, whose path is often the secret.
func Origin(url string) string {
	prefix := ""
	if m := scheme.FindStringIndex(url); m != nil && m[0] == 0 {
		prefix, url = url[:m[1]], url[m[1]:]
	}

	url = strings.TrimPrefix(url[userinfoLen(url):], "@")
	if end := strings.IndexAny(url, "/?#"); end >= 0 {
		url = url[:end]
	}

	return prefix + url
}

// DSN masks the credentials of a database connection string in URL, keyword/value or
// user:password@host form.
func DSN(dsn string) string {
	if first, _, _ := strings.Cut(dsn, ":"); strings.Contains(first, "=") {
		return Text(dsn)
	}

	return URL(dsn)
}

// Text masks the credentials of all URLs in a message, and passwords in keyword/value form.
func Text(text string) string {
	return keyword.ReplaceAllString(urlInText.ReplaceAllStringFunc(text, URL), "${1}"+Mask)
}

// Quoting is [Text] for a message that may quote one of the given URLs, which may contain spaces.
func Quoting(text string, urls []string) string {
	for _, url := range urls {
		text = strings.ReplaceAll(text, url, URL(url))
	}

	return Text(text)
}

// Error returns an error that matches err and whose message went through [Text]. It returns nil
// for nil. The errors of net/http and net/url quote the URL with its query.
func Error(err error) error {
	if err == nil {
		return nil
	}

	return scrubbedError{err}
}

type scrubbedError struct{ err error }

func (e scrubbedError) Error() string { return Text(e.err.Error()) }

func (e scrubbedError) Unwrap() error { return e.err }
