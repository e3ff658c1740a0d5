package takeover

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/segue-cluster/segue/internal/base/clock"
)

// Grace periods for clients after a server was replaced.
const (
	lastRequest    = 2 * time.Second       // time to send one more request on an idle connection
	firstRequest   = 5 * time.Second       // time for the first request on a new connection, as in net/http
	lastConnection = 3 * time.Second       // time for which a busy server without a successor goes on accepting
	drainEvery     = 10 * time.Millisecond // the interval at which connections are polled
)

// Graceful returns a function to call instead of [http.Server.Shutdown] after [Sockets.Run]
// has returned. Shutdown drops requests that have not been read yet, even on new connections.
// The returned function stops accepting on this package's listeners, serves the requests that
// arrive on open connections, and tells clients to reconnect, which leads them to the new
// process. It shuts the server down when no request is left or ctx is done.
//
// Graceful wraps the server's Handler, ConnState and BaseContext. Call it before starting the
// server.
func Graceful(server *http.Server) (shutdown func(ctx context.Context) error) {
	d := &drain{conns: map[net.Conn]use{}, handler: server.Handler, state: server.ConnState, base: server.BaseContext}
	if d.handler == nil {
		d.handler = http.DefaultServeMux
	}

	server.Handler = d
	server.ConnState = d.connState
	server.BaseContext = d.baseContext

	return func(ctx context.Context) error {
		d.begun.Store(true)
		d.pause(ctx)

		begun := time.Now()

		if r := d.refuser.Load(); r != nil {
			accepting, cancel := context.WithTimeout(ctx, lastConnection)
			d.awaitQuiet(accepting, begun)
			cancel()
			(*r).Refuse()
		}

		d.awaitQuiet(ctx, begun)

		if err := server.Shutdown(ctx); err != nil {
			return fmt.Errorf("takeover: %w", err)
		}

		return nil
	}
}

// A refuser is the listener of a node that has no successor on its socket. A balancer may need a moment to stop connecting to it.
type refuser interface {
	// Refuse closes the listener, and returns when the server has every connection that was queued.
	Refuse()
}

// drain tracks a server's connections and listeners for its graceful shutdown.
type drain struct {
	handler http.Handler
	state   func(net.Conn, http.ConnState)
	base    func(net.Listener) context.Context
	begun   atomic.Bool
	refuser atomic.Pointer[refuser]

	mu        sync.Mutex // guards the fields below
	conns     map[net.Conn]use
	listeners []*listener
}

// use records a connection's state and when it was entered.
type use struct {
	state http.ConnState
	since time.Time
}

// ServeHTTP implements [http.Handler].
func (d *drain) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if d.begun.Load() {
		w.Header().Set("Connection", "close") // for HTTP/2, net/http sends GOAWAY instead
	}

	d.handler.ServeHTTP(w, r)
}

func (d *drain) connState(c net.Conn, state http.ConnState) {
	d.mu.Lock()

	if state == http.StateClosed || state == http.StateHijacked {
		delete(d.conns, c)
	} else {
		d.conns[c] = use{state, time.Now()}
	}

	d.mu.Unlock()

	if d.state != nil {
		d.state(c, state)
	}
}

// baseContext is called with each listener that is served.
func (d *drain) baseContext(ln net.Listener) context.Context {
	if l, ok := ln.(*listener); ok {
		d.mu.Lock()
		d.listeners = append(d.listeners, l)
		d.mu.Unlock()
	}

	if r, ok := ln.(refuser); ok {
		d.refuser.Store(&r)
	}

	if d.base != nil {
		return d.base(ln)
	}

	return context.Background() //nolint:forbidigo // net/http uses the same default base context
}

// pause stops the server from accepting connections.
func (d *drain) pause(ctx context.Context) {
	d.mu.Lock()
	listeners := slices.Clone(d.listeners)
	d.mu.Unlock()

	for _, l := range listeners {
		l.pause()
		l.settle(ctx)
	}
}

func (d *drain) awaitQuiet(ctx context.Context, begun time.Time) {
	for d.busy(begun) && clock.Pause(ctx, drainEvery) {
	}
}

// busy reports whether any connection has a request in progress or is still within its grace period.
func (d *drain) busy(begun time.Time) bool {
	d.mu.Lock()
	defer d.mu.Unlock()

	for _, u := range d.conns {
		idle := min(time.Since(begun), time.Since(u.since))

		if u.state == http.StateActive || (u.state == http.StateNew && idle < firstRequest) || idle < lastRequest {
			return true
		}
	}

	return false
}
