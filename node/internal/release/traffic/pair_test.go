package traffic_test

import (
	"context"
	"crypto/tls"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/testkit/fleet/fleettest"
	"github.com/segue-cluster/segue/node/internal/release/hijack"
	"github.com/segue-cluster/segue/node/internal/release/traffic"
	"github.com/segue-cluster/segue/node/internal/release/traffic/mux"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// A pair is a server of the old release and a receiver of the new one, on real sockets. Both have the same handler, and
// name their release in a header.
type pair struct {
	*httptest.Server

	tb     testing.TB
	logged signalWriter // the splitter logs when it passes clients, or its offer is declined

	mu      sync.Mutex
	percent int
	changed chan struct{}
	links   []net.Conn
}

type signalWriter chan struct{}

func (w signalWriter) Write(p []byte) (int, error) {
	select {
	case w <- struct{}{}:
	default:
	}

	return len(p), nil
}

func fullBudget() int { return traffic.BudgetUnder(0) }

func newPair(tb testing.TB, handler http.HandlerFunc, configure func(*httptest.Server)) *pair {
	tb.Helper()

	return newPairWith(tb, handler, &tls.Config{}, configure)
}

// newPairWith takes the TLS configuration of the new release. That of the old one is the server's field TLS. Nil means plaintext.
func newPairWith(tb testing.TB, handler http.HandlerFunc, next *tls.Config, configure func(*httptest.Server)) *pair {
	tb.Helper()

	release := func(name string) http.Handler {
		return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			w.Header().Set("Release", name)

			if r.URL.Path != "/release" {
				handler(w, r)
			}
		})
	}

	p := &pair{Server: httptest.NewUnstartedServer(release("old")), tb: tb, changed: make(chan struct{})}
	p.TLS, p.logged = &tls.Config{}, make(signalWriter, 1)

	if configure != nil {
		configure(p.Server)
	}

	receiver := &traffic.Receiver{Enabled: true, Fit: func() error { return nil }, Budget: mux.Budget{Bytes: fullBudget}, AssetPaths: []string{"/new/"}}
	receiver.Accepted = receiver.Fit
	receiver.Open(tb.Context(), tb.Context(), &http.Server{
		ReadTimeout: p.Config.ReadTimeout, WriteTimeout: p.Config.WriteTimeout, TLSConfig: next,
		ErrorLog: slog.NewLogLogger(slog.DiscardHandler, slog.LevelError),
	}, release("new"))

	ln, err := new(net.ListenConfig).Listen(tb.Context(), "tcp", "127.0.0.1:0")
	fleettest.Must(tb, err)
	tb.Cleanup(func() { ln.Close() })

	go func() {
		for conn, err := ln.Accept(); err == nil; conn, err = ln.Accept() {
			p.mu.Lock()
			p.links = append(p.links, conn)
			p.mu.Unlock()

			go receiver.Serve(tb.Context(), conn, segue.NodeID{})
		}
	}()

	p.Config.TLSConfig = p.TLS

	hijacked := hijack.NewTracker()
	splitter := traffic.NewSplitter(tb.Context(), p.Config, p.Config.Handler, hijacked, traffic.Config{
		Split: p.split, AssetPaths: []string{"/old/"}, Budget: fullBudget, CloseTime: time.Hour, Log: slog.New(slog.NewTextHandler(p.logged, nil)),
		Dial: func(ctx context.Context, _ segue.NodeID) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, "tcp", ln.Addr().String())
		},
	})

	p.Config.TLSConfig = nil // httptest has its own listener
	p.Config.Handler = splitter
	hijacked.Track(p.Config)

	// Imitate a server that is stopping, or has reached its limit of connections.
	inner := p.Config.Handler
	p.Config.Handler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/last" {
			w.Header().Set("Connection", "close")
		}

		inner.ServeHTTP(w, r)
	})

	go splitter.Run(tb.Context())

	if p.TLS == nil {
		p.Start()
	} else {
		p.StartTLS()
	}

	tb.Cleanup(p.Close)

	return p
}

func (p *pair) split() (split traffic.Split, changed <-chan struct{}) {
	p.mu.Lock()
	defer p.mu.Unlock()

	split = traffic.Split{Own: "old", From: "old", To: "new", Percent: p.percent, Retries: true, Peers: []traffic.Peer{{Inc: 1, Release: "new"}}}

	return split, p.changed
}

// share gives a percentage of the clients to the new release.
func (p *pair) share(percent int) {
	p.mu.Lock()
	defer p.mu.Unlock()

	close(p.changed)
	p.percent, p.changed = percent, make(chan struct{})
}

// passAll returns once the new release serves every client.
func (p *pair) passAll() *pair {
	p.tb.Helper()

	return p.assign("new")
}

// assign returns once a release serves every client.
func (p *pair) assign(release string) *pair {
	p.tb.Helper()
	p.share(map[string]int{"old": 0, "new": 100}[release])

	fleettest.Eventually(p.tb, "the "+release+" release serves", func() error {
		if p.send(http.MethodGet, "/release", "", nil).release != release {
			return segue.ErrRetry
		}

		return nil
	})

	return p
}

func (p *pair) cutLinks() (n int) {
	p.mu.Lock()
	defer p.mu.Unlock()

	for _, conn := range p.links {
		conn.Close()
	}

	return len(p.links)
}

type answer struct {
	status                 int
	release, body, trailer string
}

func (p *pair) open(method, path, body string, header http.Header) *http.Response {
	p.tb.Helper()

	r, err := http.NewRequestWithContext(fleettest.Context(p.tb, fleettest.Timeout), method, p.URL+path, strings.NewReader(body))
	fleettest.Must(p.tb, err)

	r.Host, r.Header = "rooms.example", header

	resp, err := p.Client().Do(r)
	fleettest.Must(p.tb, err)

	return resp
}

func (p *pair) send(method, path, body string, header http.Header) answer {
	p.tb.Helper()

	resp := p.open(method, path, body, header)
	defer resp.Body.Close()

	text, err := io.ReadAll(resp.Body)
	fleettest.Must(p.tb, err)

	return answer{status: resp.StatusCode, release: resp.Header.Get("Release"), body: string(text), trailer: resp.Trailer.Get("Sum")}
}
