// Package routestats counts the responses of a service's own HTTP server by route, for the errors and latency gates.
package routestats

import (
	"cmp"
	"hash/crc32"
	"maps"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/wire"
	"github.com/segue-cluster/segue/node/internal/core/paired"
)

const (
	maxRoutes = 256 // further patterns are counted as otherRoutes
	maxText   = 200 // bytes of a pattern or a sample error

	// The number of groups into which the paths of a route are hashed. They take the place of a
	// handler's shards, so that a slow or failing path is compared with itself. All nodes must agree on them.
	strata = 64

	// The pattern of requests that have none.
	otherRoutes = "(other)"
)

// Stats holds the counters of one node. The zero value is empty, and it is safe for concurrent use.
type Stats struct {
	// IsProbe reports whether a request is about the node itself. Optional; set it before the first request.
	IsProbe func(*http.Request) bool
	// IsSecondTry reports whether another release has answered a request with 404. Optional, like IsProbe.
	IsSecondTry func(*http.Request) bool

	requests atomic.Uint64
	open     atomic.Int64

	mu        sync.RWMutex
	byPattern map[string]*paired.Counter
}

// Wrap returns a handler that counts the responses of next, or of [http.DefaultServeMux] if that is nil.
// It must be the innermost middleware, because a mux sets the pattern only on its own copy of a request.
func (s *Stats) Wrap(next http.Handler) http.Handler {
	if next == nil {
		next = http.DefaultServeMux
	}

	mux, _ := next.(*http.ServeMux)

	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		s.requests.Add(1)
		s.open.Add(1)

		e := &exchange{stats: s, request: r, began: time.Now(), method: r.Method, host: r.Host, url: *r.URL, upgrade: wantsUpgrade(r)}
		e.passed, _ = r.Body.(passedBody)
		overdue := time.AfterFunc(overdueAfter, func() { e.countOverdue(mux) })

		defer func() {
			overdue.Stop()
			s.open.Add(-1)

			if v := recover(); v != nil {
				e.countPanic(v)
				panic(v) // the server logs it, with the handler's frames still on the stack
			}
		}()

		next.ServeHTTP(e.observe(w), r)
		e.respond(http.StatusOK)
	})
}

// Requests returns the number of requests so far.
func (s *Stats) Requests() uint64 { return s.requests.Load() }

// Open returns the number of requests whose handler is running.
func (s *Stats) Open() int { return int(s.open.Load()) }

// Counters returns the counter of each route that has had a request, by pattern.
func (s *Stats) Counters() map[string]*paired.Counter {
	s.mu.RLock()
	defer s.mu.RUnlock()

	return maps.Clone(s.byPattern)
}

func (s *Stats) counter(pattern string) *paired.Counter {
	pattern = wire.Clip(cmp.Or(pattern, otherRoutes), maxText)

	s.mu.RLock()
	c := s.byPattern[pattern]
	s.mu.RUnlock()

	if c != nil {
		return c
	}

	s.mu.Lock()
	defer s.mu.Unlock()

	if s.byPattern == nil {
		s.byPattern = map[string]*paired.Counter{}
	}

	if len(s.byPattern) >= maxRoutes {
		pattern = otherRoutes
	}

	if s.byPattern[pattern] == nil {
		s.byPattern[pattern] = paired.NewCounter()
	}

	return s.byPattern[pattern]
}

func stratumOf(path string) segue.ShardID {
	return segue.ShardID(crc32.ChecksumIEEE([]byte(path)) % strata)
}
