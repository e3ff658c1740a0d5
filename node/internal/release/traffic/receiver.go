package traffic

import (
	"context"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/base/clock"
	"github.com/segue-cluster/segue/node/internal/release/hijack"
)

const (
	checkEvery = 250 * time.Millisecond // between checks that the node can still serve
	drainEvery = 20 * time.Millisecond
	// This limit leaves room for an envelope. The sender's server has already applied its own limit to the client's headers.
	maxHeaderBytes = 16 << 20
)

// A Receiver runs the requests that other nodes pass to this one. It declines them until [Receiver.Open] is called.
type Receiver struct {
	// Enabled is set if the node takes clients as the target of a rollout. Clients that a target passes back are
	// always taken, so that only the new release needs the setting.
	Enabled bool
	// Fit returns why the node cannot serve requests now, or nil.
	Fit func() error

	server  *http.Server
	handler http.Handler
	base    context.Context //nolint:containedctx // as in http.Server.BaseContext
	serving <-chan struct{}
	links   atomic.Int64
}

// Open lets the server's current handler take passed requests until serving is done. Their contexts derive from base.
// It must be called before any link is served.
func (rc *Receiver) Open(base, serving context.Context, server *http.Server) {
	rc.server = server
	rc.handler = server.Handler
	rc.base = base
	rc.serving = serving.Done()
}

// Drain waits until the senders have finished their requests and closed their links, or ctx is done.
func (rc *Receiver) Drain(ctx context.Context) {
	for rc.links.Load() > 0 && clock.Pause(ctx, drainEvery) {
	}
}

// Serve serves one link until it is closed.
func (rc *Receiver) Serve(ctx context.Context, conn net.Conn, _ segue.NodeID) {
	rc.links.Add(1)
	defer rc.links.Add(-1)

	open, closed := context.WithCancel(ctx)
	defer closed()

	in := &inbound{Receiver: rc, cohorts: map[string]*cohort{}}
	in.accepted, in.withdraw = context.WithCancel(open)

	mux := http.NewServeMux()
	mux.HandleFunc(offerPath, in.serveOffer)

	server := &http.Server{ //nolint:gosec // the peer is an authenticated node, and pings detect its silence
		Handler: mux, Protocols: linkProtocols(), HTTP2: linkConfig(), MaxHeaderBytes: maxHeaderBytes,
		ConnState: func(_ net.Conn, state http.ConnState) {
			if state == http.StateClosed {
				closed()
			}
		},
	}

	if rc.server != nil {
		server.ErrorLog = rc.server.ErrorLog
		server.BaseContext = func(net.Listener) context.Context { return rc.base }

		mux.HandleFunc(requestPath, in.serveRequest)
		mux.HandleFunc(reconnectPath, func(_ http.ResponseWriter, r *http.Request) { in.cohort(r.FormValue("cohort")).ask() })
	}

	_ = server.Serve(&oneConn{conn: conn}) // returns at once; the connection has its own goroutine

	<-open.Done()
}

// inbound is the receiving end of a link.
type inbound struct {
	*Receiver

	accepted context.Context //nolint:containedctx // the parent of the cohorts; ends with the offer
	withdraw context.CancelFunc

	mu      sync.Mutex
	cohorts map[string]*cohort
}

// cohort returns the counterpart of a sender's cohort. It never expires, because the sender closes the connections.
func (in *inbound) cohort(id string) *cohort {
	in.mu.Lock()
	defer in.mu.Unlock()

	c := in.cohorts[id]
	if c == nil {
		c = &cohort{id: id}
		c.asked, c.ask = context.WithCancel(in.accepted)
		in.cohorts[id] = c
	}

	return c
}

// serveOffer keeps its response open for as long as this node accepts passed requests. Requests that are in flight when the
// response ends still complete.
func (in *inbound) serveOffer(w http.ResponseWriter, r *http.Request) {
	defer in.withdraw()

	switch err := in.available(); {
	case !in.Enabled && r.FormValue("back") != "true":
		http.Error(w, "it runs without --rollout-traffic", http.StatusNotImplemented)
	case in.server == nil:
		http.Error(w, "it does not use Node.Serve, or its server has a ConnContext", http.StatusNotImplemented)
	case err != nil:
		http.Error(w, err.Error(), http.StatusServiceUnavailable)
	default:
		_ = http.NewResponseController(w).Flush()

		for r.Context().Err() == nil && in.available() == nil {
			select {
			case <-in.serving:
			case <-r.Context().Done():
			case <-time.After(checkEvery):
			}
		}
	}
}

func (rc *Receiver) available() error {
	select {
	case <-rc.serving:
		return segue.ErrStopping
	default:
		return rc.Fit()
	}
}

func (in *inbound) serveRequest(w http.ResponseWriter, carrier *http.Request) {
	r, id, err := unseal(carrier)
	if err != nil {
		http.Error(w, "invalid passed request: "+err.Error(), http.StatusBadGateway)

		return
	}

	ctx, cancel := context.WithCancel(hijack.WithStopping(r.Context(), in.cohort(id).asked.Done()))
	r = r.WithContext(context.WithValue(ctx, http.ServerContextKey, in.server))

	out := &response{ResponseWriter: w, carrier: carrier, request: r}
	out.limit(in.server)

	defer out.finish()
	defer cancel()

	serveCopy(in.handler, out, r, carrier)

	out.returned = true
}

// oneConn is a listener that yields one connection.
type oneConn struct {
	conn  net.Conn
	taken bool
}

// Accept implements [net.Listener].
func (l *oneConn) Accept() (net.Conn, error) {
	if l.taken {
		return nil, net.ErrClosed
	}

	l.taken = true

	return l.conn, nil
}

// Close implements [net.Listener].
func (*oneConn) Close() error { return nil }

// Addr implements [net.Listener].
func (l *oneConn) Addr() net.Addr { return l.conn.LocalAddr() }
