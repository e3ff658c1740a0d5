package httpapi

import (
	"context"
	"log/slog"
	"math"
	"net"
	"net/http"
	"sync/atomic"
	"time"
)

// reservedFiles is the number of file descriptors that clients cannot use, capped at half the limit. It covers a node's
// peer connections in a large cluster, its log and its listeners.
const reservedFiles = 1024

// warnInterval is the minimum interval between warnings that the connection limit is reached.
const warnInterval = time.Minute

// A Lobby limits the concurrent client connections of a node. Clients could otherwise exhaust the file
// descriptors. The node would then fail to reach a new leader, lose its lease and shards, and stop answering
// health probes.
//
// Connections over the limit wait, as in the accept queue. A hijacked connection no longer counts, because the
// server does not report its end. A Lobby is safe for concurrent use, and a nil Lobby has no limit.
type Lobby struct {
	slots    chan struct{} // semaphore with one element per connection
	waiting  atomic.Int64  // number of servers with a connection that waits for a slot
	warnedAt atomic.Int64  // time of the last warning, in Unix seconds
	logger   *slog.Logger
}

// NewLobby returns a Lobby for the given open-file limit, or nil if the limit is 0 (unknown).
func NewLobby(files uint64, logger *slog.Logger) *Lobby {
	if files == 0 {
		return nil
	}

	return &Lobby{slots: make(chan struct{}, min(files-min(files/2, reservedFiles), math.MaxInt32)), logger: logger}
}

// Waiting reports whether a connection waits for another one to end.
func (l *Lobby) Waiting() bool { return l != nil && l.waiting.Load() > 0 }

// Open returns the number of connections that count towards the limit.
func (l *Lobby) Open() int {
	if l == nil {
		return 0
	}

	return len(l.slots)
}

// Guard applies the limit to a server until ctx is done. While a connection waits, responses close their
// connections to free slots. Guard wraps Handler, ConnContext and ConnState; call it before starting the server.
func (l *Lobby) Guard(ctx context.Context, server *http.Server) {
	if l == nil {
		return
	}

	handler := server.Handler
	state := server.ConnState
	base := server.ConnContext
	if handler == nil {
		handler = http.DefaultServeMux
	}

	server.Handler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if l.Waiting() {
			w.Header().Set("Connection", "close")
		}

		handler.ServeHTTP(w, r)
	})

	// The server calls ConnContext in its accept loop, so blocking here keeps it from accepting more connections.
	server.ConnContext = func(conn context.Context, c net.Conn) context.Context {
		l.enter(ctx)

		if base != nil {
			return base(conn, c)
		}

		return conn
	}

	server.ConnState = func(c net.Conn, s http.ConnState) {
		if s == http.StateClosed || s == http.StateHijacked {
			l.leave()
		}

		if state != nil {
			state(c, s)
		}
	}
}

func (l *Lobby) enter(ctx context.Context) {
	select {
	case l.slots <- struct{}{}:
		return
	default:
	}

	l.waiting.Add(1)
	defer l.waiting.Add(-1)

	now := time.Now().Unix()
	if warnedAt := l.warnedAt.Load(); now-warnedAt >= int64(warnInterval/time.Second) && l.warnedAt.CompareAndSwap(warnedAt, now) {
		l.logger.WarnContext(ctx, "client connection limit reached (set by the open-file limit); new connections will wait",
			"connections", cap(l.slots), "next", "raise the open-file limit with ulimit -n or systemd's LimitNOFILE")
	}

	select {
	case l.slots <- struct{}{}:
	case <-ctx.Done(): // the server is stopping, so serve the connection without a slot
	}
}

func (l *Lobby) leave() {
	select {
	case <-l.slots:
	default: // a connection was admitted without a slot during shutdown
	}
}
