package differential_test

import (
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/net/http2"
	"golang.org/x/net/http2/h2c" //nolint:staticcheck // deprecated, but services use it

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/testkit/fleet/fleettest"
	"github.com/segue-cluster/segue/internal/testkit/memnet"
	tracker "github.com/segue-cluster/segue/node/internal/release/hijack"
	"github.com/segue-cluster/segue/node/internal/release/routestats"
	"github.com/segue-cluster/segue/node/internal/release/traffic"
)

// A way is how a request gets to its handler.
type way string

const (
	direct way = "direct" // on a server that only counts its routes, as Node.Serve does without a rollout
	stays  way = "stays"  // during a rollout, on the client's node
	passed way = "passed"

	// The client's release answers 404, and the handler of the other runs.
	secondHere  way = "second try on the client's node"
	secondThere way = "passed second try"
)

func (w way) runsHere() bool { return w != passed && w != secondThere }

const otherText = "the other release's 404"

const (
	clientIP = "10.0.0.1"
	frontIP  = "10.0.0.2"
	backIP   = "10.0.0.3"
)

const clientLatency = 100 * time.Microsecond

// A site is the servers of one run.
type site struct {
	*scenario

	t       *testing.T
	network *memnet.Network
	handler *journal
	socket  *journal
	runs    atomic.Int64
}

// run plays a scenario in simulated time.
func run(t *testing.T, s *scenario, w way) (o outcome) {
	t.Helper()

	synctest.Test(t, func(t *testing.T) {
		ctx, stop := context.WithCancel(t.Context())
		st := &site{scenario: s, t: t, network: memnet.New(), handler: &journal{began: time.Now()}, socket: &journal{began: time.Now()}}
		c := &client{journal: &journal{began: time.Now()}, scenario: s}

		c.conn = st.start(ctx, w)

		if s.Protocol.isHTTP2() {
			c.useHTTP2()
		} else {
			c.useHTTP1()
		}

		// What follows the client's departure at the end is not part of the scenario.
		counts := func(e event) bool { return e.At < middleOf(lastTick) || e.Topic == topicReuse }
		o = outcome{Client: keep(c.all(), counts), Handler: keep(st.handler.all(), counts), Socket: st.socket.all(), Runs: int(st.runs.Load())}

		c.conn.Close()
		time.Sleep(time.Minute)
		stop()
		time.Sleep(time.Minute)
	})

	return o
}

// serve returns the handler of one release. Only the run of the expected release is recorded.
func (s *site) serve(recorded bool) http.Handler {
	return new(routestats.Stats).Wrap(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == reusePath || r.URL.Path == "/pushed" {
			if r.Context().Err() != nil {
				w.WriteHeader(http.StatusGone)
			}

			return
		}

		s.runs.Add(1)

		if recorded {
			(&actor{journal: s.handler, w: w, r: r, length: s.length(), patient: s.Protocol.isHTTP2()}).run(s.Script)
		} else {
			http.Error(w, otherText, http.StatusNotFound)
		}
	}))
}

func (s *site) newServer() *http.Server {
	protocols := new(http.Protocols)
	protocols.SetHTTP1(true)
	protocols.SetHTTP2(true)
	protocols.SetUnencryptedHTTP2(s.Protocol == h2cNative)

	return &http.Server{
		Protocols: protocols, ReadTimeout: s.Timeouts.Read, WriteTimeout: s.Timeouts.Write, ReadHeaderTimeout: time.Hour, IdleTimeout: time.Hour,
		ErrorLog: slog.NewLogLogger(slog.DiscardHandler, slog.LevelError),
	}
}

// start starts the servers, and returns the client's connection.
func (s *site) start(ctx context.Context, w way) net.Conn {
	// With a latency, what the client writes at one time arrives at one time, however the goroutines are scheduled.
	// An HTTP/2 client gets none, because it would hold a mutex while it waits, which stops the simulated clock.
	s.network.Delay(func(from, to netip.Addr) time.Duration {
		switch {
		case from.String() != clientIP && to.String() != clientIP:
			return s.Latency
		case s.Protocol.isHTTP2():
			return 0
		}

		return clientLatency
	})

	server := s.newServer()
	server.Handler = s.serve(w.runsHere())

	if s.Protocol == h2cHandler {
		//nolint:staticcheck // see the import
		inner := &http2.Server{}
		fleettest.Must(s.t, http2.ConfigureServer(s.newServer(), inner)) //nolint:staticcheck // otherwise all servers share a pool of channels

		server.Handler = h2c.NewHandler(server.Handler, inner) //nolint:staticcheck // see the import
	}

	if w != direct {
		s.split(ctx, server, w)
	}

	time.Sleep(middleOf(0)) // the links are up by then

	near, far := s.connect()
	if s.Protocol.hasTLS() {
		config := tlsConfig(s.Protocol)
		near, far = tls.Client(near, config), tls.Server(&recordConn{Conn: far}, config)
	}

	context.AfterFunc(ctx, func() { server.Close() })

	go server.Serve(newListener(far))

	if secure, ok := near.(*tls.Conn); ok {
		fleettest.Must(s.t, secure.HandshakeContext(ctx))
	}

	return near
}

// split makes a server that of a rollout's source, and starts a node of the target.
func (s *site) split(ctx context.Context, server *http.Server, w way) {
	budget := func() int { return traffic.BudgetUnder(0) }
	healthy := func() error { return nil }

	receiver := &traffic.Receiver{Enabled: true, Fit: healthy, Accepted: healthy, AssetPaths: []string{"/"}}
	receiver.Budget.Bytes = budget

	other := s.newServer()
	if s.Protocol.hasTLS() {
		other.TLSConfig = tlsConfig(s.Protocol)
	}

	receiver.Open(ctx, ctx, other, s.serve(!w.runsHere()))

	if w == passed { // the timeouts are those of the handler's release
		server.ReadTimeout, server.WriteTimeout = 20*tick, 0
	}

	ln, err := s.network.Host(backIP).Listen(backIP + ":7946")
	fleettest.Must(s.t, err)

	go func() {
		defer ln.Close()

		if conn, err := ln.Accept(); err == nil {
			receiver.Serve(ctx, conn, segue.NodeID{})
		}
	}()

	split := traffic.Split{Own: "old", From: "old", To: "new", Retries: true, Peers: []traffic.Peer{{Release: "new"}}}
	if w == passed || w == secondHere {
		split.Percent = 100
	}

	hijacked := tracker.NewTracker()
	handler, replace := traffic.InsideH2C(server.Handler)
	splitter := traffic.NewSplitter(ctx, server, handler, hijacked, traffic.Config{
		Split: func() (traffic.Split, <-chan struct{}) { return split, nil }, Budget: budget, Log: slog.New(slog.DiscardHandler),
		AssetPaths: receiver.AssetPaths,
		Dial: func(ctx context.Context, _ segue.NodeID) (net.Conn, error) {
			return s.network.Host(frontIP).Dial(ctx, ln.Addr().String())
		},
	})

	server.Handler = replace(splitter)
	hijacked.Track(server)

	go splitter.Run(ctx)
}

// connect returns both ends of the client's connection.
func (s *site) connect() (near, far net.Conn) {
	ln, err := s.network.Host(frontIP).Listen(frontIP + ":80")
	fleettest.Must(s.t, err)

	defer ln.Close()

	var ends [2][2]net.Conn

	for i := range ends {
		ends[i][0], err = s.network.Host(clientIP).Dial(s.t.Context(), ln.Addr().String())
		fleettest.Must(s.t, err)

		ends[i][1], err = ln.Accept()
		fleettest.Must(s.t, err)
	}

	return socket{ends[0][0], ends[1][0]}, socket{&watchedConn{Conn: ends[1][1], failures: s.socket}, &watchedConn{Conn: ends[0][1], failures: s.socket}}
}

// A listener yields one connection.
type listener struct {
	conns chan net.Conn
	addr  net.Addr
}

func newListener(conn net.Conn) *listener {
	l := &listener{conns: make(chan net.Conn, 1), addr: conn.LocalAddr()}
	l.conns <- conn

	return l
}

func (l *listener) Accept() (net.Conn, error) {
	if conn, ok := <-l.conns; ok {
		return conn, nil
	}

	return nil, net.ErrClosed
}

func (l *listener) Close() error {
	close(l.conns)

	return nil
}

func (l *listener) Addr() net.Addr { return l.addr }

var certificate = sync.OnceValue(func() tls.Certificate {
	public, private, _ := ed25519.GenerateKey(rand.Reader)
	template := &x509.Certificate{DNSNames: []string{host}}

	der, err := x509.CreateCertificate(rand.Reader, template, template, public, private)
	if err != nil {
		panic(err)
	}

	return tls.Certificate{Certificate: [][]byte{der}, PrivateKey: private}
})

// tlsConfig serves both ends.
func tlsConfig(p protocol) *tls.Config {
	return &tls.Config{
		Certificates: []tls.Certificate{certificate()}, ClientAuth: tls.RequireAnyClientCert, InsecureSkipVerify: true, ServerName: host,
		CurvePreferences: []tls.CurveID{tls.X25519}, NextProtos: []string{map[bool]string{true: "h2", false: "http/1.1"}[p.isHTTP2()]},
	}
}
