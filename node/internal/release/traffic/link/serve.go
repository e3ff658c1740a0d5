package link

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"net/http"
	"runtime/debug"
	"sync/atomic"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/node/internal/release/hijack"
	"github.com/segue-cluster/segue/node/internal/release/traffic/mux"
)

// A Host is the node at the receiving end of one link. Its methods are called concurrently.
type Host interface {
	http.Handler

	// Accept considers the link's offer. If the node takes requests, Accept calls accepted, and returns nil when it no longer
	// does or ctx is done. An error that matches [segue.ErrUnsupported] declines for good.
	Accept(ctx context.Context, offer Offer, accepted func(Terms)) error
	// Admit returns the state that a client's connection would have on the node's server, or why its requests must not be passed.
	Admit(ctx context.Context, h *Handshake) (*TLSState, error)
	// Context returns the parent of the contexts of a cohort's requests.
	Context(cohort string) context.Context
	// Reconnect asks the requests of a cohort to reconnect.
	Reconnect(cohort string)
	// Server returns the application's server, for its settings. It is nil if the node declines for good.
	Server() *http.Server
}

// Serve serves a link until it is closed. Handlers may still be running then.
func Serve(ctx context.Context, conn net.Conn, budget *mux.Budget, host Host) {
	_ = mux.New(conn, budget).Run(func(stream *mux.Stream, message []byte) mux.Handler { // the sender reports the failure
		x := &exchange{host: host, stream: stream}

		switch o, arg, _, _ := cut(message); o { //nolint:exhaustive // the other ops open no stream
		case opOffer:
			x.ctx, x.cancel = context.WithCancel(ctx)

			go x.serveOffer(arg)
		case opHandshake:
			x.ctx, x.cancel = context.WithCancel(ctx)

			go x.serveHandshake(arg)
		case opRequest:
			x.begin(arg)
		default:
			go stream.Close()

			return unsignaled{}
		}

		return x
	})
}

// An exchange is a stream on the handler's node.
type exchange struct {
	host   Host
	stream *mux.Stream
	cohort string
	ctx    context.Context //nolint:containedctx // it lasts as long as the stream
	cancel context.CancelFunc

	hijacked atomic.Bool
	failure  atomic.Pointer[error] // why writes to the client fail
}

// Signal implements [mux.Handler].
func (x *exchange) Signal(message []byte) {
	switch o, arg, _, _ := cut(message); o { //nolint:exhaustive // the other ops are no signals of a sender
	case opCancel:
		x.cancel()
	case opReconnect:
		x.host.Reconnect(x.cohort)
	case opFailed:
		if f, err := valueOf[failure](arg); err == nil {
			x.failure.CompareAndSwap(nil, new(f.restore()))
		}
	}
}

// Broken implements [mux.Handler].
func (x *exchange) Broken() {
	x.cancel()
	x.failure.CompareAndSwap(nil, new(mux.ErrBroken))
}

// writeError returns why writes to the client fail, or nil.
func (x *exchange) writeError() error {
	if err := x.failure.Load(); err != nil {
		return *err
	}

	return nil
}

func (x *exchange) serveOffer(arg []byte) {
	defer x.cancel()

	o, err := valueOf[Offer](arg)
	if err == nil {
		err = x.host.Accept(x.ctx, o, func(t Terms) {
			_ = x.stream.Send(addValue(newBatch(), opAnswer, &answer{Terms: t}), false, nil) // a failure ends x.ctx
		})
	}

	last := newBatch()
	if err != nil {
		last = addValue(last, opAnswer, &answer{Declined: err.Error(), Final: errors.Is(err, segue.ErrUnsupported)})
	}

	x.stream.Finish(last)
}

type secondTryKey struct{}

// WithSecondTry marks the context of a request that another release has answered with 404.
func WithSecondTry(ctx context.Context) context.Context {
	return context.WithValue(ctx, secondTryKey{}, true)
}

// IsSecondTry reports whether another release has answered a request with 404.
func IsSecondTry(r *http.Request) bool { return r.Context().Value(secondTryKey{}) != nil }

type gatewayKey struct{}

// ForGateway reports whether another node has passed a request to this node's gateway.
func ForGateway(r *http.Request) bool { return r.Context().Value(gatewayKey{}) != nil }

// begin decodes a request, and starts its handler.
func (x *exchange) begin(arg []byte) {
	q, err := valueOf[request](arg)

	parent := x.host.Context(q.Cohort)
	if q.SecondTry {
		parent = WithSecondTry(parent)
	}

	if q.Gateway { // the application may cancel the base context of its server
		parent = context.WithValue(context.WithoutCancel(parent), gatewayKey{}, true)
	}

	x.cohort = q.Cohort
	x.ctx, x.cancel = context.WithCancel(hijack.WithPeerLossDetector(parent, x.detectPeerLoss))

	if q.Canceled {
		x.cancel()
	}

	go x.serveRequest(&q, err)
}

func (x *exchange) detectPeerLoss(after time.Duration) {
	x.stream.Signal(newBatch().addNumber(opPeerTimeout, int64(after)))
}

func (x *exchange) serveRequest(q *request, malformed error) {
	defer x.cancel()

	r, err := q.restore(x.ctx)
	if malformed != nil || err != nil || x.host.Server() == nil {
		x.stream.Close()

		return
	}

	w := newResponse(x, q, r)
	returned := false

	defer func() {
		if v := recover(); v != nil && v != http.ErrAbortHandler { //nolint:errorlint // as in net/http
			Logf(x.host.Server(), "http: panic serving %v: %v\n%s", q.Remote, v, debug.Stack())
		}

		x.cancel()
		w.finish(returned)

		if r.MultipartForm != nil {
			_ = r.MultipartForm.RemoveAll() // as in net/http
		}
	}()

	x.host.ServeHTTP(w.writer(), r)

	returned = true
}

// Logf reports a handler's mistake where its server would.
func Logf(server *http.Server, format string, args ...any) {
	logger := server.ErrorLog
	if logger == nil {
		logger = slog.NewLogLogger(slog.Default().Handler(), slog.LevelInfo) // the destination of package log
	}

	logger.Printf(format, args...)
}
