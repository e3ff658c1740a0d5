package traffic

import (
	"context"
	"log/slog"
	"net"
	"net/http"
	"strconv"
	"sync"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/node/internal/release/hijack"
	"github.com/segue-cluster/segue/node/internal/release/traffic/link"
	"github.com/segue-cluster/segue/node/internal/release/traffic/mux"
)

// A Dialer connects to the [Receiver] of a node.
type Dialer func(ctx context.Context, node segue.NodeID) (net.Conn, error)

// Config configures a [Splitter].
type Config struct {
	// Split returns the current split, and a channel that is closed when it may have changed.
	Split func() (Split, <-chan struct{})
	Dial  Dialer
	// LocalPaths are never passed. One that ends with a slash includes the paths below it.
	LocalPaths []string
	// Budget returns the memory for responses that clients have not read yet.
	Budget func() int
	// CloseTime is how long a connection stays open after it was asked to reconnect.
	CloseTime time.Duration
	Log       *slog.Logger
}

// A Splitter divides the requests of a server between its handler and another release.
type Splitter struct {
	cfg      Config
	local    http.Handler
	hijacked *hijack.Tracker
	budget   mux.Budget
	serving  context.Context //nolint:containedctx // the parent of all cohorts

	mu      sync.RWMutex // guards the fields below
	split   Split
	links   []*outbound // links whose peers accept requests, sorted by incarnation
	cohorts [buckets]*cohort
	serial  int // number of the latest cohort
}

// A cohort is the requests of one bucket for as long as the bucket stays with one release.
type cohort struct {
	id     string
	passed bool

	// asked ends when long-lived requests should reconnect, and expired when their time to do so is over.
	asked, expired context.Context //nolint:containedctx // they are signals that many requests share
	ask, expire    context.CancelFunc
}

// NewSplitter wraps the handler of a server that has not started yet, and tracks the connections that are hijacked
// here or for another node. When serving is done, all long-lived requests are asked to reconnect.
func NewSplitter(serving context.Context, server *http.Server, cfg Config) (*Splitter, *hijack.Tracker) {
	s := &Splitter{cfg: cfg, local: server.Handler, serving: serving, budget: mux.Budget{Bytes: cfg.Budget}}

	for bucket := range s.cohorts {
		s.cohorts[bucket] = s.newCohort(false)
	}

	server.Handler = s
	s.hijacked = hijack.Track(server)

	return s, s.hijacked
}

func (s *Splitter) newCohort(passed bool) *cohort {
	s.serial++

	c := &cohort{id: strconv.Itoa(s.serial), passed: passed}
	c.asked, c.ask = context.WithCancel(s.serving)
	c.expired, c.expire = context.WithCancel(context.WithoutCancel(s.serving))

	return c
}

// ServeHTTP implements [http.Handler].
func (s *Splitter) ServeHTTP(w http.ResponseWriter, original *http.Request) {
	if s.cfg.AboutNode(original) {
		s.local.ServeHTTP(w, original)

		return
	}

	c, l := s.route(clientOf(original))
	ctx := hijack.WithStopping(original.Context(), c.asked.Done())

	switch {
	case link.Upgrades(original):
		done := s.hijacked.Expect(ctx)
		defer done()
	case followsEvents(original):
		var cancel context.CancelFunc

		ctx, cancel = context.WithCancel(ctx)
		defer cancel()

		stop := context.AfterFunc(c.expired, cancel)
		defer stop()
	}

	r := original.WithContext(ctx)
	if l == nil || !s.pass(w, r, c, l) {
		serveCopy(s.local, w, r, original)
	}
}

// serveCopy runs a handler with a copy of the request that a server has made. The server removes the temporary files
// of a form only if it finds them in the original.
func serveCopy(h http.Handler, w http.ResponseWriter, r, original *http.Request) {
	defer func() { original.MultipartForm = r.MultipartForm }()

	h.ServeHTTP(w, r)
}

// pass sends a request over a link, once. It reports false if it has sent nothing.
func (s *Splitter) pass(w http.ResponseWriter, r *http.Request, c *cohort, l *outbound) bool {
	defer l.requests.Done()

	sent, err := l.Pass(w, r, link.Cohort{ID: c.id, Asked: c.asked})
	if err == nil || !sent {
		return sent
	}

	s.cfg.Log.DebugContext(r.Context(), "passed request failed", "peer", l.peer.Name, "err", err)

	if followsEvents(r) {
		panic(http.ErrAbortHandler) // an EventSource retries after a broken connection, but not after a status
	}

	http.Error(w, "the node that received this request did not answer; the request may have run", http.StatusBadGateway)

	return true
}

// route returns a client's cohort. If the cohort is passed to the other release, route also returns a link, and adds the
// request to the link's requests.
func (s *Splitter) route(client uint64) (*cohort, *outbound) {
	s.mu.RLock()
	defer s.mu.RUnlock()

	c := s.cohorts[client%buckets]
	if !c.passed {
		return c, nil
	}

	l := s.links[client/buckets%uint64(len(s.links))]
	l.requests.Add(1)

	return c, l
}

// update changes the split or the links, and ends the cohorts whose release changes as a result.
func (s *Splitter) update(ctx context.Context, change func()) {
	s.mu.Lock()
	defer s.mu.Unlock()

	change()

	var ended []*cohort

	for bucket, c := range s.cohorts {
		if passed := len(s.links) > 0 && s.split.passes(bucket); passed != c.passed {
			s.cohorts[bucket] = s.newCohort(passed)
			ended = append(ended, c)
		}
	}

	if len(ended) == 0 {
		return
	}

	if len(s.links) > 0 {
		s.cfg.Log.InfoContext(ctx, "passing clients to another release", "to", s.split.Release, "percent", s.split.Share())
	} else {
		s.cfg.Log.InfoContext(ctx, "no longer passing clients to another release")
	}

	for _, c := range ended {
		c.ask()
		time.AfterFunc(s.cfg.CloseTime, func() {
			c.expire()
			s.hijacked.CloseNotified(c.asked.Done())
		})
	}
}
