package httpapi

import (
	"context"
	"net"
	"net/http"
	"sync"
	"time"

	"github.com/segue-cluster/segue/internal/base/clock"
)

// Timing of a graceful stop. [http.Server.Shutdown] alone drops requests that are about to arrive: in the accept
// queue, on new connections and on recently used ones.
const (
	firstRequestWait = 500 * time.Millisecond // wait for the first request on a new connection
	nextRequestWait  = 100 * time.Millisecond // wait for the next request on a recently used connection
	dormant          = time.Second            // a connection idle for this long is unlikely to be reused soon, so it gets only a few polls
	pollInterval     = 2 * time.Millisecond   // interval between polls of the connections
)

// openConns tracks the open connections of a server.
type openConns struct {
	mu    sync.Mutex // guards the field below
	conns map[net.Conn]openConn
}

type openConn struct {
	state http.ConnState
	since time.Time

	// quiet is how long the connection was seen without input. It advances with each poll, not with the clock, so
	// a stalled server does not mistake its own delay for silence.
	quiet time.Duration
}

// Draining returns a listener that still accepts the connections that were queued when it was closed.
func Draining(ln net.Listener) net.Listener { return &drainingListener{Listener: ln} }

type drainingListener struct {
	net.Listener

	mu     sync.Mutex // guards the fields below
	last   []net.Conn // connections taken from the accept queue by Close
	closed bool
	err    error
}

// Accept implements [net.Listener].
func (d *drainingListener) Accept() (net.Conn, error) {
	c, err := d.Listener.Accept()
	if err == nil {
		return c, nil
	}

	d.mu.Lock()
	defer d.mu.Unlock()

	if len(d.last) == 0 {
		return nil, err
	}

	c, d.last = d.last[0], d.last[1:]

	return c, nil
}

// Close implements [net.Listener]. It may be called more than once.
func (d *drainingListener) Close() error {
	d.mu.Lock()
	defer d.mu.Unlock()

	if !d.closed {
		d.closed = true
		d.last = drainAcceptQueue(d.Listener)
		d.err = d.Listener.Close()
	}

	return d.err
}

// note follows the state of a connection, as [http.Server].ConnState.
func (g *openConns) note(c net.Conn, state http.ConnState) {
	g.mu.Lock()
	defer g.mu.Unlock()

	if state == http.StateClosed || state == http.StateHijacked {
		delete(g.conns, c)
	} else {
		g.conns[c] = openConn{state: state, since: time.Now()}
	}
}

// awaitQuiet waits until no request is running or likely to arrive. The listener must already be closed, and responses
// must close their connections.
func (g *openConns) awaitQuiet(ctx context.Context) {
	for g.expected() && clock.Pause(ctx, pollInterval) {
	}

	g.mu.Lock()
	defer g.mu.Unlock()

	for c, x := range g.conns {
		if x.state == http.StateNew { // Shutdown would wait for an unused connection
			_ = c.Close()
		}
	}
}

// expected polls each connection, and reports whether a request is running or likely to arrive.
func (g *openConns) expected() (some bool) {
	g.mu.Lock()
	defer g.mu.Unlock()

	for c, x := range g.conns {
		quietNeeded := nextRequestWait
		if x.state == http.StateNew {
			quietNeeded = firstRequestWait
		} else if time.Since(x.since) > dormant {
			quietNeeded = 5 * pollInterval
		}

		if x.state == http.StateActive || (!some && x.quiet >= quietNeeded && hasUnreadInput(c)) {
			x.quiet = 0
		}

		some = some || x.quiet < quietNeeded
		x.quiet += pollInterval
		g.conns[c] = x
	}

	return some
}
