package routestats

import (
	"net/http"
	"path"
	"regexp"
	"strings"

	"github.com/segue-cluster/segue/node/internal/core/paired"
)

// A formerRelease holds what the old release of a rollout serves. It is never modified.
type formerRelease struct {
	entries  map[entryPoint]bool
	patterns patterns
	files    Files
}

func (f *formerRelease) has(at entryPoint) bool { return f != nil && f.entries[at] }

// Replace tells the node that its release is replacing one with these entry points, named as in a [paired.Reading]. Requests
// then also count where the old release counts them, so that no change of the routes hides a failure.
func (s *Stats) Replace(names []string, files Files) {
	f := &formerRelease{entries: map[entryPoint]bool{}, patterns: patterns{}, files: files}

	for _, name := range names {
		class, own := paired.ParseName(name)
		f.entries[entryPoint{class, own}] = true

		if class == paired.Route && own != paired.Unnamed {
			f.patterns[own] = parsePattern(own)
		}
	}

	s.former.Store(f)
}

// Replaced ends the effect of [Stats.Replace].
func (s *Stats) Replaced() { s.former.Store(nil) }

// attribute counts a run for the entry points that it concerns.
func (s *Stats) attribute(q *request, r *response, run Run) {
	former := s.former.Load()

	switch {
	case q.secondTry && !run.Panicked && (former == nil || run.Outcome == paired.Missing || run.Outcome == paired.Rejected):
		// A second try is no sample of a release's own clients. Counting its 404 would give a release with a small share of the
		// clients the missing paths of all of them.
	case r.status == http.StatusTemporaryRedirect && addsSlash(q, r.pattern):
	case q.probe && r.status == http.StatusServiceUnavailable: // expected while the node's release is on trial
	case q.probe:
		s.count(entryPoint{paired.Probe, r.pattern}, q.client, run)
	case q.rpc == noRPC, !s.countMethod(q, r, run, former):
		s.countRoute(q, r.pattern, run, former)
	}
}

// addsSlash reports whether a mux has redirected a request to its directory. It may then report the client's path as the pattern.
func addsSlash(q *request, pattern string) bool {
	directory := path.Clean(q.path) + "/"

	return q.path != directory && strings.TrimPrefix(pattern, q.method+" ") == directory
}

// methodPath matches the path of an RPC method, with any prefix.
var methodPath = regexp.MustCompile(`^[\w./-]*/[A-Za-z_]\w*$`)

// countMethod counts an RPC. The client chooses the path, so it reports false unless either release has such a method.
func (s *Stats) countMethod(q *request, r *response, run Run, former *formerRelease) bool {
	at := entryPoint{paired.RPC, q.path}
	answered := r.rpcStatus != "" || strings.HasPrefix(r.mediaType, "application/") // Connect sends its errors as JSON

	// Middleware may reject a request for any path before it is routed.
	exists := answered && run.Outcome != paired.Missing && run.Outcome != paired.Rejected

	switch {
	case run.Outcome == paired.Missing && former.has(at):
		run.Outcome = paired.Removed
	case former.has(at), s.existing(at) != nil, exists && methodPath.MatchString(q.path):
	default:
		return false
	}

	run.servedBy = r.pattern
	s.count(at, q.client, run)

	return true
}

// countRoute counts a request for its route, and for the old release's route if that differs.
func (s *Stats) countRoute(q *request, named string, run Run, former *formerRelease) {
	now := s.route(q, named)
	lacking := run.Outcome == paired.Missing

	if lacking && named != "" && named == now.text && !now.open {
		run.Outcome = paired.Rejected
	}

	if !s.classifyFile(q, &run, lacking, former) {
		return
	}

	was := former.route(q)
	there := entryPoint{paired.Route, was.text}
	added := named != "" && !former.has(entryPoint{paired.Route, now.text})

	switch order := was.compare(now); {
	case was.text == "", was.text == now.text:
	case order > 0 && !s.hasNamed(was.text): // this release may lack the route
		if lacking && run.Outcome != paired.Outdated {
			run.Outcome = paired.Removed
		}

		s.count(there, q.client, run)

		if !run.Outcome.Timed() || !added {
			return
		}
	case !added:
	case order == 0, len(former.patterns) == 0: // only the route's name is new
		s.count(there, q.client, run)
	case run.Outcome.Timed(): // a wider route has lost these successes, and may have only 404s left
		s.count(there, q.client, Run{Key: run.Key})
	}

	s.count(entryPoint{paired.Route, now.text}, q.client, run)
}

// route returns the old release's route for a request, or the zero value.
func (f *formerRelease) route(q *request) pattern {
	if f == nil {
		return pattern{}
	}

	p := f.patterns.match(q)
	if p.text == "" && f.has(entryPoint{paired.Route, paired.Unnamed}) {
		p.text = paired.Unnamed
	}

	return p
}

// route returns the pattern that a router has named. Middleware may answer before any router, or behind a catch-all. The route
// is then the best of those that earlier requests had.
func (s *Stats) route(q *request, named string) (p pattern) {
	if named != "" {
		p = s.learn(named)
		if !p.open {
			return p
		}
	}

	s.mu.RLock()
	defer s.mu.RUnlock()

	if guess := s.patterns.match(q); guess.compare(p) > 0 {
		return guess
	}

	return p
}

func (s *Stats) learn(named string) pattern {
	s.mu.RLock()
	p, known := s.patterns[named]
	s.mu.RUnlock()

	if known {
		return p
	}

	p = parsePattern(named)

	s.mu.Lock()
	defer s.mu.Unlock()

	if s.patterns == nil {
		s.patterns = patterns{}
	}

	if len(s.patterns) < maxRoutes && len(named) <= maxText {
		s.patterns[named] = p
	}

	return p
}

func (s *Stats) hasNamed(text string) bool {
	s.mu.RLock()
	defer s.mu.RUnlock()

	_, named := s.patterns[text]

	return named
}
