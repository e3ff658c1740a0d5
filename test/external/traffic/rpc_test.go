package traffic_test

import (
	"context"
	"crypto/rand"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"connectrpc.com/connect"
	"github.com/google/go-cmp/cmp"

	"github.com/segue-cluster/segue/internal/testkit/fleet/fleettest"
)

// patience ends a call that hangs. It is no bound on performance.
const patience = 30 * time.Second

// A client begins a call.
type client func(ctx context.Context, s shape, header http.Header) (*caller, error)

// A pairing is a client library, a server library and the version of HTTP between them.
type pairing struct {
	name, server string
	dial         func(*testing.T, target) client
	http1        bool
}

func pairings() []pairing {
	var (
		own     = connectClient()
		overRPC = connectClient(connect.WithGRPC())
		overWeb = connectClient(connect.WithGRPCWeb())
	)

	return []pairing{
		{name: "grpc-go", server: "grpc-go", dial: grpcClient},
		{name: "grpc-go to Connect", server: "connect", dial: grpcClient},
		{name: "Connect", server: "connect", dial: own},
		{name: "Connect as gRPC", server: "connect", dial: overRPC},
		{name: "Connect as gRPC-Web", server: "connect", dial: overWeb},
		{name: "Connect on HTTP1", server: "connect", dial: own, http1: true},
		{name: "Connect as gRPC on HTTP1", server: "connect", dial: overRPC, http1: true},
		{name: "Connect as gRPC-Web on HTTP1", server: "connect", dial: overWeb, http1: true},
	}
}

// An outcome is all that both sides have observed of a call.
type outcome struct {
	Client, Handler          []string
	Request, Header, Trailer http.Header
	HasDeadline              bool
}

// A run is one call of a script. Its handler finds it by the header Run.
type run struct {
	script            script
	started, returned chan struct{}

	release string // that has served it
	outcome outcome
}

type runs struct{ byID sync.Map }

// handler serves a release with the library that the header Library names.
func (all *runs) handler(release string) http.Handler {
	handle := func(ctx context.Context, c *callee) error {
		found, _ := all.byID.LoadAndDelete(c.request.Get("Run")) // so a repeated call panics
		r := found.(*run)

		close(r.started)
		defer close(r.returned)

		err := r.script.handler(ctx, c)
		r.release = release
		r.outcome.Handler, r.outcome.Request = c.observed, stable(c.request)
		_, r.outcome.HasDeadline = ctx.Deadline()

		return err
	}
	libraries := map[string]http.Handler{"grpc-go": grpcHandler(handle), "connect": connectHandler(handle)}

	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { libraries[r.Header.Get("Library")].ServeHTTP(w, r) })
}

// stable replaces the values that differ between any two calls.
func stable(h http.Header) http.Header {
	h = h.Clone()

	for _, name := range []string{"Run", "X-Forwarded-For", "Date", "Grpc-Timeout", "Connect-Timeout-Ms"} {
		if h[name] != nil {
			h.Set(name, "varies")
		}
	}

	return h
}

// An announcement makes a client send a timeout without enforcing it. Otherwise the timers of both sides would race.
type announcement struct {
	context.Context

	timeout time.Duration
}

func (a announcement) Deadline() (time.Time, bool) { return time.Now().Add(a.timeout), a.timeout > 0 }

// call runs a script as the client with an address.
func (all *runs) call(t *testing.T, begin client, p pairing, s script, from string) *run {
	t.Helper()

	id, r := rand.Text(), &run{script: s, started: make(chan struct{}), returned: make(chan struct{})}
	all.byID.Store(id, r)

	waiting := fleettest.Context(t, patience)

	ctx, cancel := context.WithCancel(waiting)
	defer cancel()

	c, err := begin(announcement{ctx, s.timeout}, s.shape,
		http.Header{"Run": {id}, "Library": {p.server}, "X-Forwarded-For": {from}, "Wish": {"first", "second"}})
	fleettest.Must(t, err)

	c.cancel, c.started = cancel, r.started

	s.client(c)

	select {
	case <-r.returned:
	case <-waiting.Done():
	}

	if waiting.Err() != nil {
		t.Fatalf("the call hangs; its client has observed %q", c.observed)
	}

	header, trailer := c.metadata()
	r.outcome.Client = c.observed
	r.outcome.Header, r.outcome.Trailer = stable(header), stable(trailer)

	return r
}

// check requires the outcome that a script is meant to have, so that two equal failures do not pass.
func check(t *testing.T, s script, got outcome) {
	t.Helper()

	if !slices.Equal(got.Client, s.wantClient) || !slices.Equal(got.Handler, s.wantHandler) {
		t.Errorf("the client observed %q and the handler %q, want %q and %q", got.Client, got.Handler, s.wantClient, s.wantHandler)
	}

	if got.HasDeadline != (s.timeout > 0) || !slices.Equal(got.Request["Wish"], list("first", "second")) {
		t.Errorf("the handler got the header %v; it had a deadline: %t", got.Request, got.HasDeadline)
	}

	// A response without messages may have its header among the trailers.
	for name, want := range map[string]string{"Shelf": "first,second", "Cost": "1,2"} {
		if s.metadata && strings.Join(got.Header[name], ",") != want && strings.Join(got.Trailer[name], ",") != want {
			t.Errorf("the client got the header %v and the trailer %v, want %s: %s", got.Header, got.Trailer, name, want)
		}
	}
}

// Both sides of a call observe the same whether it is passed, in either direction, or stays on its node.
func TestPassedCallsAreUnchanged(t *testing.T) {
	t.Parallel()

	for name, configure := range map[string]setup{"TLS": withTLS, "h2c": withH2C, "h2c.NewHandler": withH2CHandler} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()

			all := &runs{}
			held := holdStage(t, configure, all.handler)

			for _, p := range pairings() {
				t.Run(p.name, func(t *testing.T) { all.compare(t, held, p) })
			}
		})
	}
}

func (all *runs) compare(t *testing.T, held *stage, p pairing) {
	t.Helper()

	for entry, other := range map[string]string{oldRelease: newRelease, newRelease: oldRelease} {
		to := held.nodes[entry]
		to.http1 = p.http1
		begin := p.dial(t, to)

		for _, s := range scripts() {
			if s.shape == twoWay && p.http1 {
				continue // Connect refuses it
			}

			t.Run(s.name+" through "+entry, func(t *testing.T) {
				stayed, passed := all.call(t, begin, p, s, held.clients[entry]), all.call(t, begin, p, s, held.clients[other])
				if stayed.release != entry || passed.release != other {
					t.Errorf("releases %s and %s have served the calls, want %s and %s", stayed.release, passed.release, entry, other)
				}

				check(t, s, stayed.outcome)

				if diff := cmp.Diff(stayed.outcome, passed.outcome); diff != "" {
					t.Errorf("the outcomes differ (-stayed +passed):\n%s", diff)
				}
			})
		}
	}
}
