// Package routestats counts the requests to a service's own HTTP server for the errors and latency gates: by route, by RPC
// method, and by endpoint of package live.
package routestats

import (
	"context"
	"hash/crc32"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/wire"
	"github.com/segue-cluster/segue/node/internal/core/paired"
)

const (
	maxRoutes = 256 // for each class of entry point; further ones are counted as [paired.Unnamed]
	maxText   = 200 // bytes of a name or a sample error

	// The number of groups into which the paths of a route are hashed. They take the place of a
	// handler's shards, so that a slow or failing path is compared with itself. All nodes must agree on them.
	strata = 64
)

// Stats holds the counters of one node. The zero value is empty, and it is safe for concurrent use.
type Stats struct {
	// IsProbe reports whether a request is about the node itself. Optional; set it before the first request.
	IsProbe func(*http.Request) bool
	// IsSecondTry reports whether another release has answered a request with 404. Optional, like IsProbe.
	IsSecondTry func(*http.Request) bool
	// ClientOf returns a hash of a request's client. Optional, like IsProbe.
	ClientOf func(*http.Request) uint64

	requests atomic.Uint64
	open     atomic.Int64
	former   atomic.Pointer[formerRelease] // nil unless this node's release is the target of a rollout

	mu       sync.RWMutex // guards the fields below
	counters map[entryPoint]*paired.Counter
	perClass map[paired.Class]int
	patterns patterns // the routes that this node's routers have named
	files    Files
}

type entryPoint struct {
	class paired.Class
	name  string
}

// Wrap returns a handler that counts the responses of next, or of [http.DefaultServeMux] if that is nil.
// It must be the innermost middleware, because a mux sets the pattern only on its own copy of a request.
func (s *Stats) Wrap(next http.Handler) http.Handler {
	if next == nil {
		next = http.DefaultServeMux
	}

	mux, _ := next.(*http.ServeMux)

	return http.HandlerFunc(func(w http.ResponseWriter, original *http.Request) {
		s.requests.Add(1)
		s.open.Add(1)

		e := &exchange{stats: s, request: s.describe(original), began: time.Now()}
		e.passed, _ = original.Body.(passedBody)
		e.served = original.WithContext(context.WithValue(original.Context(), exchangeKey{}, e))
		overdue := time.AfterFunc(overdueAfter, func() { e.countOverdue(mux) })

		defer func() {
			overdue.Stop()
			s.open.Add(-1)

			// The server removes the temporary files of a form only if it finds them in its own request.
			original.MultipartForm = e.served.MultipartForm

			if v := recover(); v != nil {
				e.countPanic(v)
				panic(v) // the server logs it, with the handler's frames still on the stack
			}
		}()

		next.ServeHTTP(watch(w, e), e.served)
		e.end(w)
	})
}

// Requests returns the number of requests so far.
func (s *Stats) Requests() uint64 { return s.requests.Load() }

// Open returns the number of requests whose handler is running.
func (s *Stats) Open() int { return int(s.open.Load()) }

// Counters returns the counter of each entry point that has had a request, by its name in a [paired.Reading].
func (s *Stats) Counters() map[string]*paired.Counter {
	s.mu.RLock()
	defer s.mu.RUnlock()

	all := make(map[string]*paired.Counter, len(s.counters))
	for at, c := range s.counters {
		all[at.class.Name(at.name)] = c
	}

	return all
}

// existing returns the counter of an entry point, or nil if it has had no request.
func (s *Stats) existing(at entryPoint) *paired.Counter {
	s.mu.RLock()
	defer s.mu.RUnlock()

	return s.counters[at]
}

func (s *Stats) counter(at entryPoint) *paired.Counter {
	at.name = wire.Clip(at.name, maxText)
	if at.name == "" {
		at.name = paired.Unnamed
	}

	if c := s.existing(at); c != nil {
		return c
	}

	s.mu.Lock()
	defer s.mu.Unlock()

	if s.counters == nil {
		s.counters, s.perClass = map[entryPoint]*paired.Counter{}, make(map[paired.Class]int)
	}

	if s.perClass[at.class] >= maxRoutes {
		at.name = paired.Unnamed
	}

	if s.counters[at] == nil {
		s.counters[at] = paired.NewCounter()
		s.perClass[at.class]++
	}

	return s.counters[at]
}

// A Run is one request, as the gates see it.
type Run struct {
	Key      string // the path, or the key of the process
	Outcome  paired.Outcome
	Error    string // describes a failure or rejection
	Panicked bool
	Took     time.Duration
	Lasts    bool // see [paired.Counter.Lasts]

	servedBy string // see [paired.Counter.ServedBy]
}

func (s *Stats) count(at entryPoint, client uint64, r Run) {
	counter, stratum := s.counter(at), segue.ShardID(hash(r.Key)%strata)

	var text *string
	if r.Error != "" {
		text = new(wire.Clip(r.Error, maxText))
	}

	counter.Request(stratum, client, r.Outcome, text)

	if r.Outcome.Timed() {
		counter.Took(stratum, r.Took)
	}

	if r.Panicked {
		counter.Panic(wire.Clip(r.Error, maxText))
	}

	if r.Lasts {
		counter.Lasts()
	}

	if r.servedBy != "" {
		counter.ServedBy(wire.Clip(r.servedBy, maxText))
	}
}

func hash(text string) uint32 { return crc32.ChecksumIEEE([]byte(text)) }

// CountLive counts a call or subscription on the socket that a request has opened. The page chooses the name of an endpoint
// that this release lacks, so [paired.Removed] counts only if the old release has that name.
func CountLive(opened *http.Request, name string, r Run) {
	e, at := exchangeOf(opened), entryPoint{paired.Live, name}

	if e != nil && (r.Outcome != paired.Removed || e.stats.former.Load().has(at)) {
		e.stats.count(at, e.request.client, r)
	}
}
