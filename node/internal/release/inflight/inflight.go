// Package inflight tracks the open requests of a server, so that a stop waits for those that will end, and not for endless ones.
package inflight

import (
	"context"
	"net"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/segue-cluster/segue/internal/base/clock"
)

const pollInterval = 20 * time.Millisecond

// A class says for how long a stop waits for a request.
type class = int32

const (
	plain     class = iota // for as long as the stop may take
	streaming              // its handler has flushed, so it may be endless
	released               // not at all
)

// A Tracker counts the requests of one server, and those that other nodes pass to it. It is safe for concurrent use.
type Tracker struct {
	counts      [released + 1]atomic.Int64
	conns       atomic.Int64
	streamsOver atomic.Bool

	expired context.Context //nolint:containedctx // a signal that many requests share
	expire  context.CancelFunc
}

// NewTracker returns a tracker without a server.
func NewTracker() *Tracker {
	t := &Tracker{}
	t.expired, t.expire = context.WithCancel(context.Background()) //nolint:forbidigo,gosec // only Stop ends it

	return t
}

// Track wraps Handler and ConnState of a server that has not started yet.
func (t *Tracker) Track(server *http.Server) {
	connState := server.ConnState

	server.Handler = t.Wrap(server.Handler)
	server.ConnState = func(c net.Conn, state http.ConnState) {
		switch state {
		case http.StateNew:
			t.conns.Add(1)
		case http.StateClosed, http.StateHijacked:
			t.conns.Add(-1)
		case http.StateActive, http.StateIdle:
		}

		if connState != nil {
			connState(c, state)
		}
	}
}

// A request is an open request, and the context of its handler.
type request struct {
	context.Context //nolint:containedctx // it is a context

	tracker *Tracker
	class   atomic.Int32
}

type requestKey struct{}

// Value implements [context.Context].
func (q *request) Value(key any) any {
	if key == (requestKey{}) {
		return q
	}

	return q.Context.Value(key)
}

// advance moves a request to a later class.
func (q *request) advance(to class) {
	for from := q.class.Load(); from < to; from = q.class.Load() {
		if q.class.CompareAndSwap(from, to) {
			q.tracker.counts[to].Add(1)
			q.tracker.counts[from].Add(-1)
		}
	}
}

// Wrap returns a handler whose requests are counted.
func (t *Tracker) Wrap(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, original *http.Request) {
		q := &request{Context: original.Context(), tracker: t}

		t.counts[plain].Add(1)
		defer q.advance(released)

		if FollowsEvents(original) {
			ctx, cancel := context.WithCancel(original.Context())
			defer cancel()

			stop := context.AfterFunc(t.expired, cancel)
			defer stop()

			q.Context = ctx
			q.advance(released)
		}

		r := original.WithContext(q)

		// The server removes the temporary files of a form only if it finds them in its own request.
		defer func() { original.MultipartForm = r.MultipartForm }()

		next.ServeHTTP(w, r)
	})
}

// FollowsEvents reports whether r asks for server-sent events as an EventSource does, which reconnects by itself.
func FollowsEvents(r *http.Request) bool {
	return r.Method == http.MethodGet && r.Header.Get("Accept") == "text/event-stream"
}

// Flushed notes that the response to the request of ctx is a stream.
func Flushed(ctx context.Context) { advance(ctx, streaming) }

// Hijacked stops counting the request of ctx. Package hijack tracks its connection.
func Hijacked(ctx context.Context) { advance(ctx, released) }

func advance(ctx context.Context, to class) {
	if q, ok := ctx.Value(requestKey{}).(*request); ok {
		q.advance(to)
	}
}

// Stop begins the two limits of a stop: the requests of an EventSource are canceled after the first, and other streams are no
// longer awaited after the second. The result releases the timers.
func (t *Tracker) Stop(events, streams time.Duration) (release func()) {
	first, second := time.AfterFunc(events, t.expire), time.AfterFunc(streams, func() { t.streamsOver.Store(true) })

	return func() {
		first.Stop()
		second.Stop()
	}
}

// Busy reports whether a request is open that a stop should wait for.
func (t *Tracker) Busy() bool {
	return t.counts[plain].Load() > 0 || (t.counts[streaming].Load() > 0 && !t.streamsOver.Load())
}

// Wait waits until the tracker is not busy, or ctx is done.
func (t *Tracker) Wait(ctx context.Context) {
	for t.Busy() && clock.Pause(ctx, pollInterval) {
	}
}

// Drain waits until a server that was shut down has sent its last responses and closed its connections, or ctx is done.
func (t *Tracker) Drain(ctx context.Context) {
	for t.conns.Load() > 0 && clock.Pause(ctx, pollInterval) {
	}
}
