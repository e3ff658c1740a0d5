package traffic

import (
	"context"
	"crypto/tls"
	"errors"
	"log/slog"
	"net"
	"net/http"
	"sync"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/node/internal/release/hijack"
	"github.com/segue-cluster/segue/node/internal/release/inflight"
	"github.com/segue-cluster/segue/node/internal/release/traffic/link"
	"github.com/segue-cluster/segue/node/internal/release/traffic/mux"
)

// maxHold is how long a request waits for a way to the release that must serve it.
const maxHold = 10 * time.Second

// A Dialer connects to the [Receiver] of a node.
type Dialer func(ctx context.Context, node segue.NodeID) (net.Conn, error)

// Config configures a [Splitter].
type Config struct {
	// Split returns the current split, and a channel that is closed when it may have changed. It is also polled while the
	// node is joining.
	Split func() (Split, <-chan struct{})
	// Accepted is closed when [Standing].Accepted becomes true.
	Accepted <-chan struct{}
	Dial     Dialer
	// LocalPaths are never passed. One that ends with a slash includes the paths below it.
	LocalPaths []string
	// AssetPaths, in the same form, are tried on the other release if this one answers 404.
	AssetPaths []string
	// Budget returns the memory for responses that clients have not read yet.
	Budget func() int
	// CloseTime is how long a connection stays open after it was asked to reconnect.
	CloseTime time.Duration
	Log       *slog.Logger
}

// A Splitter divides the requests of a server between a handler and other releases.
type Splitter struct {
	cfg      Config
	server   *http.Server
	tls      *tls.Config // the server's, which changes its own when it starts
	local    http.Handler
	hijacked *hijack.Tracker
	budget   mux.Budget
	serving  context.Context //nolint:containedctx // the parent of all cohorts

	mu         sync.RWMutex // guards the fields below
	split      Split
	links      map[string][]*outbound // by release: those whose peers accept requests, sorted by incarnation
	declined   map[Peer]bool          // peers that will never accept
	localPaths map[string][]string    // of the other releases
	routes     [buckets]route
	rerouted   chan struct{} // closed when routes change
	serial     int           // number of the latest cohort
}

// NewSplitter returns a handler that takes the place of local in a server. The tracker must be that server's. When serving is
// done, all long-lived requests are asked to reconnect. It wraps the server's ConnContext.
func NewSplitter(serving context.Context, server *http.Server, local http.Handler, hijacked *hijack.Tracker, cfg Config) *Splitter {
	s := &Splitter{
		cfg: cfg, server: server, local: local, hijacked: hijacked, serving: serving, budget: mux.Budget{Bytes: cfg.Budget},
		links: map[string][]*outbound{}, declined: map[Peer]bool{}, localPaths: map[string][]string{}, rerouted: make(chan struct{}),
	}
	s.split, _ = cfg.Split()
	s.tls = server.TLSConfig.Clone()

	trackAdmissions(server)

	for bucket := range s.routes {
		first, second := s.destinations(bucket)
		s.routes[bucket] = route{s.newCohort(first, false), s.newCohort(second, true)}
	}

	return s
}

// ServeHTTP implements [http.Handler].
func (s *Splitter) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	var patience <-chan time.Time

	for client := ClientOf(r); ; {
		if s.AboutNode(r) { // the other release's list arrives while a request is held
			s.local.ServeHTTP(w, r)

			return
		}

		way := s.way(client, false)

		if way.kind != held {
			if s.tryBoth(w, r, client, way) {
				return
			}

			continue
		}

		if patience == nil {
			patience = time.After(maxHold)
			s.postponeTimeouts(w, r, maxHold)
		}

		select {
		case <-way.rerouted:
		case <-patience:
			w.Header().Set("Retry-After", "1")
			fail(w, r, http.StatusServiceUnavailable, "this node is not ready, and cannot reach the release that serves; retry later")

			return
		}
	}
}

// postponeTimeouts lets the server's timeouts for an unread request begin after a delay that the splitter may cause. Otherwise
// a handler could run although its response can no longer be sent.
func (s *Splitter) postponeTimeouts(w http.ResponseWriter, r *http.Request, delay time.Duration) {
	client, begin := http.NewResponseController(w), time.Now().Add(delay)

	if s.server.ReadTimeout > 0 && r.ContentLength != 0 { // without a body, the deadline would only cancel the request
		_ = client.SetReadDeadline(begin.Add(s.server.ReadTimeout))
	}

	if s.server.WriteTimeout > 0 {
		_ = client.SetWriteDeadline(begin.Add(s.server.WriteTimeout))
	}
}

// A way is the present destination of one request.
type way struct {
	*cohort

	link     *outbound // of a passed request, which counts among the link's requests
	retries  bool      // there is a destination for a second try
	rerouted <-chan struct{}
}

func (s *Splitter) way(client uint64, secondTry bool) way {
	s.mu.RLock()
	defer s.mu.RUnlock()

	r := s.routes[client%buckets]
	w := way{cohort: r.first, retries: r.second.kind != nowhere, rerouted: s.rerouted}

	if secondTry {
		w.cohort = r.second
	}

	if w.kind == passed {
		links := s.links[w.release]
		w.link = links[s.split.partner(client, len(links))]
		w.link.requests.Add(1)
	}

	return w
}

// try runs a request at its destination. It reports false if it has sent nothing, because the link has just broken.
func (s *Splitter) try(w http.ResponseWriter, original *http.Request, to way) bool {
	ctx := hijack.WithStopping(original.Context(), to.Asked.Done())

	switch {
	case link.Upgrades(original) || original.Method == http.MethodConnect:
		inflight.Hijacked(ctx)

		done := s.hijacked.Expect(ctx)
		defer done()
	case inflight.FollowsEvents(original):
		var cancel context.CancelFunc

		ctx, cancel = context.WithCancel(ctx)
		defer cancel()

		stop := context.AfterFunc(to.expired, cancel)
		defer stop()
	}

	r := original.WithContext(ctx)

	if to.kind == passed {
		switch sent, err := s.pass(w, r, to, ports{own: s.tls, other: to.link.terms.Security}); {
		case sent && err != nil:
			fail(w, r, http.StatusBadGateway, "the node that received this request did not answer; the request may have run")

			return true
		case sent:
			return true
		case errors.Is(err, mux.ErrBroken):
			s.update(ctx, func() { s.remove(to.link) })

			return false
		case to.SecondTry:
			return false
		}
	}

	// The server removes the temporary files of a form only if it finds them in its own request.
	defer func() { original.MultipartForm = r.MultipartForm }()

	s.local.ServeHTTP(w, r)

	return true
}

// pass sends a request over a link, once. After an error, no response has begun.
func (s *Splitter) pass(w http.ResponseWriter, r *http.Request, to way, between ports) (sent bool, err error) {
	defer to.link.requests.Done()

	state, err := s.admit(w, r, to.link, between)
	if errors.Is(err, mux.ErrBroken) {
		return false, err
	} else if err != nil {
		to.link.refusal.Do(func() {
			s.cfg.Log.WarnContext(r.Context(), "some clients stay on this node, because of the other release's TLS settings",
				"peer", to.link.peer.Name, "reason", err)
		})

		return false, err
	}

	if state != r.TLS {
		r = r.WithContext(r.Context())
		r.TLS = state
	}

	sent, err = to.link.Pass(w, r, to.Cohort)
	if sent && err != nil {
		s.cfg.Log.DebugContext(r.Context(), "passed request failed", "peer", to.link.peer.Name, "err", err)
	}

	return sent, err
}

// fail answers a request that no handler has answered.
func fail(w http.ResponseWriter, r *http.Request, status int, text string) {
	if inflight.FollowsEvents(r) {
		panic(http.ErrAbortHandler) // an EventSource retries after a broken connection, but not after a status
	}

	http.Error(w, text, status)
}
