package httpapi

import (
	"context"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/segue-cluster/segue/internal/base/membudget"
)

// Names of request and response headers.
const (
	headerIndex     = "Segue-Index"
	headerLeader    = "Segue-Leader"
	headerStale     = "Segue-Stale"
	headerOwner     = "Segue-Owner"
	headerToken     = "Segue-Token"
	headerRequestID = "Segue-Request-Id"
	headerTimeout   = "Segue-Timeout"

	headerMessageVersion = "Segue-Message-Version"
	headerReplyVersion   = "Segue-Reply-Version"
)

// defaultActor is recorded for a request that names no actor.
const defaultActor = "api"

type adminHandler struct {
	b         AdminBackend
	o         Options
	followers chan struct{} // holds one element per reader of events
	conns     sseConns
	retried   retriedRequests
}

// Admin returns the handler of the admin API; routes.go lists its operations.
// It answers everything under /v1/.
func Admin(b AdminBackend, o Options) *Guard {
	a := &adminHandler{b: b, o: o.withDefaults(DefaultAdminTimeout), followers: make(chan struct{}, MaxFollowers)}
	a.conns = sseConns{limit: MaxFollowers, closing: o.Closing}
	a.retried.at = map[string]time.Time{}

	routes := a.routes()
	for i := range routes {
		routes[i] = a.restrict(routes[i])
	}

	mux := mount(routes)
	mux.Handle(pathOpenAPI, methods{http.MethodGet: serveDocument(func() *document { return describeAdmin(routes) })})

	for path, page := range a.o.Pages {
		if strings.HasSuffix(path, "/") {
			path += "{$}" // match this path only, not its subtree
		}

		mux.Handle(path, methods{http.MethodGet: a.page(page)})
	}

	return newGuard(a.o, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		memory := &membudget.Claim{Pool: o.Memory}
		defer memory.Release()

		mux.ServeHTTP(w, r.WithContext(membudget.With(r.Context(), memory)))
	}))
}

// readHandler returns a handler that sends the result of read as JSON.
func readHandler[Resp any](a *adminHandler, read func(r *http.Request) (Resp, error)) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		a.position(w)

		v, err := read(r)
		if err != nil {
			a.fail(w, r, err)

			return
		}

		writeJSON(w, r, http.StatusOK, v)
	}
}

// changeHandler returns a handler that runs change with a timeout, and sends its result as JSON with the given status.
func changeHandler[Req, Resp any](a *adminHandler, status int, change changeFunc[Req, Resp]) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		ctx, cancel := context.WithTimeout(withProgress(r), a.o.Timeout)
		defer cancel()

		err := noQuery(r)

		var v Resp
		if err == nil {
			v, err = change(ctx, &inbox[Req]{w: w, r: r})
		}

		a.position(w)
		a.note(r, err)

		if err != nil {
			a.fail(w, r, err)

			return
		}

		writeJSON(w, r, status, v)
	}
}

// An inbox is a request whose body, a Req, has not been read yet. The handler decodes it, so that it can first set
// defaults or check the path.
type inbox[Req any] struct {
	w http.ResponseWriter
	r *http.Request
}

func (in *inbox[Req]) decode(req *Req) error { return decode(in.w, in.r, req) }

func (in *inbox[Req]) decodeUpTo(req *Req, limit int64) error {
	return decodeUpTo(in.w, in.r, req, limit)
}

// position sets the headers that report the node's [Position].
func (a *adminHandler) position(w http.ResponseWriter) {
	p := a.b.Position()

	h := w.Header()
	h.Set(headerIndex, strconv.FormatUint(p.Index, 10))

	if p.Leader == "" {
		h.Set(headerStale, "true")
	} else {
		h.Set(headerLeader, p.Leader)
	}
}

func (a *adminHandler) fail(w http.ResponseWriter, r *http.Request, err error) {
	a.note(r, err)

	p := ProblemOf(err)
	if p.Status == http.StatusInternalServerError {
		a.o.Logger.ErrorContext(r.Context(), "admin request failed", "method", r.Method, "path", r.URL.Path, "err", err)
	}

	WriteProblem(w, p)
}
