package routestats

import (
	"cmp"
	"net/http"
	"strings"
)

// A pattern is the name of a route, in the syntax of [http.ServeMux], chi, gin, echo or gorilla. It serves to guess the route of a
// request that the route's own router has not seen, so it ignores the constraints of wildcards.
type pattern struct {
	text         string
	method, host string
	segments     []string // none if text is not a pattern
	literals     int
	open         bool // the last segment matches the rest of a path
}

const wildcard = "*"

func parsePattern(text string) pattern {
	p := pattern{text: text}

	before, path, found := strings.Cut(text, "/")
	if !found {
		return p
	}

	p.host = before
	if method, host, found := strings.Cut(before, " "); found {
		p.method, p.host = method, strings.TrimSpace(host)
	}

	for segment := range strings.SplitSeq(path, "/") {
		p.open = segment == "" || strings.Contains(segment, "*") || strings.HasSuffix(segment, "...}")

		switch {
		case segment == "{$}":
			segment = ""
			p.literals++
		case p.open, strings.Contains(segment, "{"), strings.HasPrefix(segment, ":"):
			segment = wildcard
		default:
			p.literals++
		}

		p.segments = append(p.segments, segment)
	}

	return p
}

func (p pattern) matches(q *request) bool {
	host, _, _ := strings.Cut(q.host, ":")
	allowed := p.method == "" || p.method == q.method || (p.method == http.MethodGet && q.method == http.MethodHead)

	if len(p.segments) == 0 || !allowed || (p.host != "" && p.host != host) {
		return false
	}

	rest, more := strings.CutPrefix(q.path, "/")

	for _, want := range p.segments {
		if !more {
			return false
		}

		var segment string

		segment, rest, more = strings.Cut(rest, "/")
		if want != wildcard && want != segment {
			return false
		}
	}

	return p.open || !more
}

// compare orders patterns that match the same request, the most specific last.
func (p pattern) compare(o pattern) int {
	return cmp.Or(cmp.Compare(p.literals, o.literals), cmp.Compare(p.depth(), o.depth()))
}

// depth ranks a closed pattern above an open one with as many segments.
func (p pattern) depth() int {
	if p.open {
		return 2*len(p.segments) - 1
	}

	return 2 * len(p.segments)
}

// patterns holds patterns by their text.
type patterns map[string]pattern

// match returns the most specific pattern for a request, or the zero value.
func (ps patterns) match(q *request) (best pattern) {
	for _, p := range ps {
		if p.matches(q) && cmp.Or(p.compare(best), cmp.Compare(p.method, best.method), cmp.Compare(p.text, best.text)) > 0 {
			best = p
		}
	}

	return best
}
