package httpapi

import (
	"context"
	"net"
	"net/http"
	"sync"
	"time"

	"github.com/segue-cluster/segue/internal/clock"
)

// The end of a server, of which [http.Server.Shutdown] drops the requests that it
// finds on their way: in the queue of the listener, on new connections and on those
// that were used just now.
const (
	firstAsk  = 500 * time.Millisecond // in which who has connected asks for something
	nextAsk   = 100 * time.Millisecond // in which who has got an answer asks again, if it is at it
	dormant   = time.Second            // without a request, after which waiting makes the close no safer
	lookEvery = 2 * time.Millisecond   // between two looks at the connections
)

// guests are the connections of a server.
type guests struct {
	mu    sync.Mutex // guards the field below
	conns map[net.Conn]guest
}

type guest struct {
	state http.ConnState
	since time.Time

	// quiet is how long the connection was seen without input. It advances with each look, not
	// with the clock, so a server that was stalled does not take its own delay for silence.
	quiet time.Duration
}

// door is a listener that lets everybody in who waits when it is closed.
type door struct {
	net.Listener

	mu     sync.Mutex // guards the fields below
	last   []net.Conn // that waited
	closed bool
	err    error
}

// Accept implements [net.Listener].
func (d *door) Accept() (net.Conn, error) {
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
func (d *door) Close() error {
	d.mu.Lock()
	defer d.mu.Unlock()

	if !d.closed {
		d.closed = true
		d.last = takeLast(d.Listener)
		d.err = d.Listener.Close()
	}

	return d.err
}

// note follows the state of a connection, as [http.Server].ConnState.
func (g *guests) note(c net.Conn, state http.ConnState) {
	g.mu.Lock()
	defer g.mu.Unlock()

	if state == http.StateClosed || state == http.StateHijacked {
		delete(g.conns, c)
	} else {
		g.conns[c] = guest{state: state, since: time.Now()}
	}
}

// seeOff returns when no request is under way or about to come. The server accepts
// nobody any more, and its answers close their connections.
func (g *guests) seeOff(ctx context.Context) {
	for g.expected() && clock.Pause(ctx, lookEvery) {
	}

	g.mu.Lock()
	defer g.mu.Unlock()

	for c, x := range g.conns {
		if x.state == http.StateNew { // a server that shuts down would wait for them
			_ = c.Close()
		}
	}
}

// expected looks at each connection, and reports whether a request is under way, or may be.
func (g *guests) expected() (some bool) {
	g.mu.Lock()
	defer g.mu.Unlock()

	for c, x := range g.conns {
		patience := nextAsk
		if x.state == http.StateNew {
			patience = firstAsk
		} else if time.Since(x.since) > dormant {
			patience = 5 * lookEvery
		}

		if x.state == http.StateActive || !some && x.quiet >= patience && asked(c) {
			x.quiet = 0
		}

		some = some || x.quiet < patience
		x.quiet += lookEvery
		g.conns[c] = x
	}

	return some
}
