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

	"github.com/segue-cluster/segue/internal/clock"
)

const pollInterval = 20 * time.Millisecond

// A Tracker knows the open hijacked connections of one server. It does not wrap them, so
// handlers keep their concrete types. It is safe for concurrent use.
type Tracker struct {
	stopping chan struct{}

	mu      sync.Mutex
	conns   map[net.Conn]struct{}
	pruneAt int // size at which closed connections are next dropped
}

type (
	stoppingKey struct{}
	connKey     struct{}
)

// Track wraps Handler, ConnContext and ConnState of a server that has not started yet.
func Track(server *http.Server) *Tracker {
	t := &Tracker{stopping: make(chan struct{}), conns: map[net.Conn]struct{}{}}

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

		return context.WithValue(context.WithValue(ctx, stoppingKey{}, t.stopping), connKey{}, transport(c))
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

	return t
}

// Stopping returns the channel that [Tracker.Notify] closes, or nil if ctx does not derive from
// a request to a tracked server.
func Stopping(ctx context.Context) <-chan struct{} {
	if stopping, ok := ctx.Value(stoppingKey{}).(chan struct{}); ok {
		return stopping
	}

	return nil
}

// Notify tells handlers that the server is stopping. Call it once.
func (t *Tracker) Notify() { close(t.stopping) }

// Drain waits until the application has closed all hijacked connections, or ctx is done.
func (t *Tracker) Drain(ctx context.Context) {
	for t.open() > 0 && clock.Pause(ctx, pollInterval) {
	}
}

// Close closes the remaining connections.
func (t *Tracker) Close() {
	t.mu.Lock()
	conns := t.conns
	t.conns = map[net.Conn]struct{}{}
	t.mu.Unlock()

	for c := range conns {
		_ = c.Close()
	}
}

func (t *Tracker) add(c net.Conn) {
	t.mu.Lock()
	defer t.mu.Unlock()

	if len(t.conns) >= t.pruneAt {
		t.prune()
	}

	t.conns[c] = struct{}{}
}

func (t *Tracker) remove(c net.Conn) {
	t.mu.Lock()
	defer t.mu.Unlock()

	delete(t.conns, c)
}

func (t *Tracker) open() int {
	t.mu.Lock()
	defer t.mu.Unlock()

	t.prune()

	return len(t.conns)
}

// prune drops closed connections. Doubling the threshold keeps the amortized cost of add constant.
func (t *Tracker) prune() {
	maps.DeleteFunc(t.conns, func(c net.Conn, _ struct{}) bool { return closed(c) })
	t.pruneAt = 2 * len(t.conns)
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
