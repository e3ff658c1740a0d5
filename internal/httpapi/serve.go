package httpapi

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"runtime/debug"
	"sync"
	"sync/atomic"
	"time"
)

// Limits of a listener.
const (
	readHeaderTimeout = 5 * time.Second
	idleTimeout       = 2 * time.Minute
	maxHeaderBytes    = 32 << 10
)

// DefaultGrace is the default of [ServeConfig].Grace.
const DefaultGrace = 5 * time.Second

// errCutOff is the cancellation cause of requests that outlast the grace period.
var errCutOff = errors.New("the listener is closed")

// A ServeConfig says how [Serve] works.
type ServeConfig struct {
	// Handler answers the requests. Required.
	Handler http.Handler

	// TLS is the listener's TLS configuration, or nil for plain HTTP.
	TLS *tls.Config

	// HTTP2 offers HTTP/2 under TLS, unless the TLS configuration lists its own protocols.
	HTTP2 bool

	// Grace is how long requests may go on after the end of ctx. Default
	// [DefaultGrace].
	Grace time.Duration

	// Extend is called when the context of [Serve] ends, and may be nil. It returns a longer time for requests than Grace, if any.
	Extend func() time.Duration

	// Leaving reports whether the node is shutting down. Every response then closes its connection, so that
	// clients move to another node in time. It is called for every request, and may be nil.
	Leaving func() bool

	// Unavailable is called when the context of [Serve] ends, and may be nil. An error means that no request can
	// succeed any more, so the contexts of all requests end at once with that cause. Their responses are still sent.
	Unavailable func() error

	// Lobby limits the total connections of all servers that share it. Nil means no limit.
	Lobby *Lobby

	// Logger receives connection errors, at debug level, and handler panics. Nil discards them.
	Logger *slog.Logger
}

// Serve serves requests on ln, which it owns, until ctx is done. It then closes ln, finishes the requests that are
// running or just arriving, and returns nil. Request contexts outlive ctx by up to Grace or Extend; requests that take
// longer are aborted, and Serve returns an error. It waits up to one more Grace period for their handlers to
// return.
func Serve(ctx context.Context, ln net.Listener, c ServeConfig) error {
	if c.Grace <= 0 {
		c.Grace = DefaultGrace
	}

	if c.Logger == nil {
		c.Logger = slog.New(slog.DiscardHandler)
	}

	base, cut := context.WithCancelCause(context.WithoutCancel(ctx))
	defer cut(nil)

	f := &requestTracker{c: c, empty: make(chan struct{})}
	g := &openConns{conns: map[net.Conn]openConn{}}
	srv := &http.Server{
		Handler:           f,
		ReadHeaderTimeout: readHeaderTimeout,
		IdleTimeout:       idleTimeout,
		MaxHeaderBytes:    maxHeaderBytes,
		BaseContext:       func(net.Listener) context.Context { return base },
		ConnState:         g.note,
		ErrorLog:          slog.NewLogLogger(c.Logger.Handler(), slog.LevelDebug),
		ConnContext: func(ctx context.Context, c net.Conn) context.Context {
			return withUserCheck(context.WithValue(ctx, connKey{}, c), ln, c)
		},
	}

	c.Lobby.Guard(ctx, srv)

	served := make(chan error, 1)
	in := Draining(ln)
	enter := in

	if c.TLS != nil {
		enter = tls.NewListener(in, c.tlsConfig(f.leaving))
	}

	go func() { served <- srv.Serve(enter) }()

	var failed error

	select {
	case err := <-served:
		failed = fmt.Errorf("serve %s: %w", ln.Addr(), err)
		served <- nil
	case <-ctx.Done():
	}

	if c.Unavailable != nil {
		if why := c.Unavailable(); why != nil {
			cut(why)
		}
	}

	grace := c.Grace
	if c.Extend != nil {
		grace = max(grace, c.Extend())
	}

	graceful, cancel := context.WithTimeout(context.WithoutCancel(ctx), grace)
	defer cancel()

	if failed == nil {
		f.last.Store(true)

		failed = ignoreClosed(in.Close())
		<-served //nolint:errcheck // the server has now accepted every queued connection
		served <- nil

		g.awaitQuiet(graceful)
	}

	// A timeout is harmless if no handler is running: the remaining connections have sent no request.
	if err := srv.Shutdown(graceful); err != nil && f.busy() {
		failed = errors.Join(failed, fmt.Errorf("serve %s: open requests were aborted after %s: %w", ln.Addr(), grace, err))
	}

	cut(errCutOff)
	<-served //nolint:errcheck // srv.Serve returns once the listener is closed

	return errors.Join(failed, ignoreClosed(srv.Close()), f.awaitHandlers())
}

// connKey is the context key of a request's connection.
type connKey struct{}

// tlsConfig prefers HTTP/1.1 while responses close their connections. Under HTTP/2, each such response would refuse
// the client's other requests in transit, and a proxy cannot resend their bodies.
func (c *ServeConfig) tlsConfig(leaving func() bool) *tls.Config {
	if !c.HTTP2 {
		return c.TLS
	}

	listener := c.TLS.Clone()
	listener.GetConfigForClient = func(hello *tls.ClientHelloInfo) (config *tls.Config, err error) {
		if c.TLS.GetConfigForClient != nil {
			config, err = c.TLS.GetConfigForClient(hello)
		}

		config = cmp.Or(config, c.TLS).Clone()

		switch {
		case len(config.NextProtos) > 0:
		case leaving() || c.Lobby.Waiting():
			config.NextProtos = []string{"http/1.1", "h2"}
		default:
			config.NextProtos = []string{"h2", "http/1.1"}
		}

		return config, err
	}

	return listener
}

func ignoreClosed(err error) error {
	if errors.Is(err, net.ErrClosed) {
		return nil
	}

	return err
}

// requestTracker is a handler that counts the requests in flight.
type requestTracker struct {
	c     ServeConfig
	empty chan struct{} // closed when closed is set and n is 0
	last  atomic.Bool   // each answer closes its connection

	mu     sync.Mutex // guards the fields below
	n      int
	closed bool
}

// ServeHTTP implements [http.Handler].
func (f *requestTracker) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if !f.begin() {
		panic(http.ErrAbortHandler)
	}
	defer f.end()

	defer func() {
		v := recover()
		if v == nil {
			return
		}

		if v != http.ErrAbortHandler { //nolint:errorlint // net/http also compares the panic value without unwrapping
			f.c.Logger.ErrorContext(r.Context(), "HTTP handler panicked", "path", r.URL.Path, "panic", v, "stack", string(debug.Stack()))
		}

		panic(http.ErrAbortHandler) // closes the connection and logs nothing more
	}()

	if f.leaving() {
		w.Header().Set("Connection", "close")
	}

	f.c.Handler.ServeHTTP(w, r)

	// An aborted handler that wrote nothing would otherwise produce status 200.
	if errors.Is(context.Cause(r.Context()), errCutOff) {
		panic(http.ErrAbortHandler)
	}
}

// leaving reports whether each response closes its connection.
func (f *requestTracker) leaving() bool {
	return f.last.Load() || (f.c.Leaving != nil && f.c.Leaving())
}

// busy reports whether a handler runs.
func (f *requestTracker) busy() bool {
	f.mu.Lock()
	defer f.mu.Unlock()

	return f.n > 0
}

func (f *requestTracker) begin() bool {
	f.mu.Lock()
	defer f.mu.Unlock()

	if f.closed {
		return false
	}

	f.n++

	return true
}

func (f *requestTracker) end() {
	f.mu.Lock()
	defer f.mu.Unlock()

	f.n--
	if f.closed && f.n == 0 {
		close(f.empty)
	}
}

// awaitHandlers waits for the handlers, whose contexts were canceled.
func (f *requestTracker) awaitHandlers() error {
	f.mu.Lock()
	f.closed = true
	n := f.n
	f.mu.Unlock()

	if n == 0 {
		return nil
	}

	timer := time.NewTimer(f.c.Grace)
	defer timer.Stop()

	select {
	case <-f.empty:
		return nil
	case <-timer.C:
		return fmt.Errorf("%d handlers did not return after their context was canceled", n)
	}
}
