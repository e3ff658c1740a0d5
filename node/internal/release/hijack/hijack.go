// Package hijack tracks the connections that handlers take over from an HTTP server, such as
// WebSockets. [http.Server.Shutdown] neither waits for them nor closes them.
package hijack

import (
	"context"
	"crypto/tls"
	"maps"
	"net"
	"net/http"
	"sync"
	"syscall"
	"time"

	"github.com/segue-cluster/segue/internal/base/clock"
	"github.com/segue-cluster/segue/internal/httpapi"
)

const pollInterval = 20 * time.Millisecond

// A Tracker knows the open hijacked connections of one server. It does not wrap them, so
// handlers keep their concrete types. It is safe for concurrent use.
type Tracker struct {
	stopping chan struct{}

	mu       sync.Mutex
	conns    map[net.Conn]notice
	expected map[net.Conn]notice // connections that a running handler may hijack
	pruneAt  int                 // size at which closed connections are next dropped
}

// A notice is closed when a connection should end. It is nil if only the stop of the server ends it.
type notice = <-chan struct{}

type (
	stoppingKey struct{}
	connKey     struct{}
	detectorKey struct{}
)

// NewTracker returns a tracker without a server.
func NewTracker() *Tracker {
	return &Tracker{stopping: make(chan struct{}), conns: map[net.Conn]notice{}, expected: map[net.Conn]notice{}}
}

// Track wraps Handler, ConnContext and ConnState of a server that has not started yet.
func (t *Tracker) Track(server *http.Server) {
	handler := server.Handler
	connContext := server.ConnContext
	connState := server.ConnState
	if handler == nil {
		handler = http.DefaultServeMux
	}

	server.ConnContext = func(ctx context.Context, c net.Conn) context.Context {
		if connContext != nil {
			ctx = connContext(ctx, c)
		}

		return context.WithValue(WithStopping(ctx, t.stopping), connKey{}, transport(c))
	}

	server.ConnState = func(c net.Conn, state http.ConnState) {
		if state == http.StateHijacked {
			t.add(transport(c))
		}

		if connState != nil {
			connState(c, state)
		}
	}

	server.Handler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if c, ok := r.Context().Value(connKey{}).(net.Conn); ok {
			// Only a socket reveals whether it is closed. Other connections count until their handler returns.
			if _, socket := c.(syscall.Conn); !socket {
				defer t.remove(c)
			}
		}

		handler.ServeHTTP(w, r)
	})
}

// Stopping returns the channel that [Tracker.Notify] closes, or its replacement by [WithStopping]. It is nil if ctx
// does not derive from a request to a tracked server.
func Stopping(ctx context.Context) <-chan struct{} {
	if stopping, ok := ctx.Value(stoppingKey{}).(notice); ok {
		return stopping
	}

	return nil
}

// WithStopping returns a context for which [Stopping] returns the given channel.
func WithStopping(ctx context.Context, stopping <-chan struct{}) context.Context {
	return context.WithValue(ctx, stoppingKey{}, stopping)
}

// Expect ties a request's connection to the [Stopping] channel of ctx, if it is hijacked before done is called.
func (t *Tracker) Expect(ctx context.Context) (done func()) {
	c, _ := ctx.Value(connKey{}).(net.Conn)

	t.mu.Lock()
	defer t.mu.Unlock()

	t.expected[c] = Stopping(ctx)

	return func() {
		t.mu.Lock()
		defer t.mu.Unlock()

		delete(t.expected, c)
	}
}

// CloseNotified closes the connections that [Tracker.Expect] has tied to a channel.
func (t *Tracker) CloseNotified(stopping <-chan struct{}) {
	t.closeIf(func(n notice) bool { return n == stopping })
}

// Notify tells handlers that the server is stopping. Call it once.
func (t *Tracker) Notify() { close(t.stopping) }

// Drain waits until the application has closed all hijacked connections, or ctx is done.
func (t *Tracker) Drain(ctx context.Context) {
	for t.Open() > 0 && clock.Pause(ctx, pollInterval) {
	}
}

// Close closes the remaining connections.
func (t *Tracker) Close() {
	t.closeIf(func(notice) bool { return true })
}

func (t *Tracker) closeIf(match func(notice) bool) {
	var conns []net.Conn

	t.mu.Lock()

	for c, n := range t.conns {
		if match(n) {
			conns = append(conns, c)
			delete(t.conns, c)
		}
	}

	t.mu.Unlock()

	for _, c := range conns {
		_ = c.Close()
	}
}

func (t *Tracker) add(c net.Conn) {
	t.mu.Lock()
	defer t.mu.Unlock()

	if len(t.conns) >= t.pruneAt {
		t.prune()
	}

	t.conns[c] = t.expected[c]
}

func (t *Tracker) remove(c net.Conn) {
	t.mu.Lock()
	defer t.mu.Unlock()

	delete(t.conns, c)
}

// Open returns the number of hijacked connections that are still open.
func (t *Tracker) Open() int {
	t.mu.Lock()
	defer t.mu.Unlock()

	t.prune()

	return len(t.conns)
}

// prune drops closed connections. Doubling the threshold keeps the amortized cost of add constant.
func (t *Tracker) prune() {
	maps.DeleteFunc(t.conns, func(c net.Conn, _ notice) bool { return closed(c) })
	t.pruneAt = 2 * len(t.conns)
}

// Conn returns the connection of a request to a tracked server, or nil.
func Conn(ctx context.Context) net.Conn {
	if c, ok := ctx.Value(connKey{}).(net.Conn); ok {
		return c
	}

	return nil
}

// WithPeerLossDetector returns the context of a request whose connection is on another node. [DetectPeerLoss] calls detect for it.
func WithPeerLossDetector(ctx context.Context, detect func(after time.Duration)) context.Context {
	return context.WithValue(ctx, detectorKey{}, detect)
}

// DetectPeerLoss is [httpapi.DetectPeerLoss] for the connection of a request.
func DetectPeerLoss(ctx context.Context, after time.Duration) {
	if detect, ok := ctx.Value(detectorKey{}).(func(time.Duration)); ok {
		detect(after)
	} else {
		httpapi.DetectPeerLoss(Conn(ctx), after)
	}
}

// transport returns the connection underneath TLS. Unlike closing a TLS connection, closing that one cannot block
// on the peer.
func transport(c net.Conn) net.Conn {
	if secure, ok := c.(*tls.Conn); ok {
		return secure.NetConn()
	}

	return c
}

// closed reports whether c is a socket that was closed locally. It does no I/O.
func closed(c net.Conn) bool {
	socket, ok := c.(syscall.Conn)
	if !ok {
		return false
	}

	raw, err := socket.SyscallConn()

	return err != nil || raw.Control(func(uintptr) {}) != nil
}
