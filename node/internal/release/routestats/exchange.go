package routestats

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/segue-cluster/segue/node/internal/core/paired"
	"github.com/segue-cluster/segue/node/internal/release/inflight"
)

// overdueAfter is when a request is counted although its handler has not returned, as that of a stream or a deadlock.
const overdueAfter = 10 * time.Second

// maxHead is how much of a body without a Content-Type is searched for the head of a page.
const maxHead = 16 << 10

// An exchange follows one request until it is counted. Its duration ends when its response begins, so the lifetime of a
// stream or a WebSocket is not taken for latency.
type exchange struct {
	stats   *Stats
	request request
	served  *http.Request // the handler may change it, so countOverdue must not read it
	began   time.Time
	passed  passedBody // nil unless another node has passed the request with a body

	mu       sync.Mutex // guards the fields below
	response response
	named    string // by [SetRoute]
	length   int64  // the declared length of the body, or 0
	cutOff   bool   // the connection has failed a write
	excused  bool   // see [Excuse]
	counted  bool
	outcome  paired.Outcome // once counted
}

type exchangeKey struct{}

func exchangeOf(r *http.Request) *exchange {
	e, _ := r.Context().Value(exchangeKey{}).(*exchange)

	return e
}

// Excuse leaves the request with a context uncounted, unless it panics. One of its calls has met an owner on another release.
func Excuse(ctx context.Context) {
	if e, _ := ctx.Value(exchangeKey{}).(*exchange); e != nil {
		e.mu.Lock()
		defer e.mu.Unlock()

		e.excused = true
	}
}

// A passedBody is the body of a request that another node has passed to this one.
type passedBody interface {
	// LinkDelay returns how long its reads have waited for the link between the nodes.
	LinkDelay() time.Duration
}

func (e *exchange) responds(w http.ResponseWriter, status int) {
	e.mu.Lock()
	defer e.mu.Unlock()

	switch {
	case status < http.StatusOK: // an upgrade counts once the connection is hijacked
	case e.response.status == 0:
		e.begin(status)
		e.response.mediaType, _, _ = strings.Cut(w.Header().Get("Content-Type"), ";")
		e.response.location = w.Header().Get("Location")

		if text := w.Header().Get("Content-Length"); text != "" {
			e.length, _ = strconv.ParseInt(text, 10, 64)
		}
	case status >= http.StatusInternalServerError && e.response.status < http.StatusBadRequest:
		e.breaks(fmt.Sprint("status ", status, " after the response had begun"))
	}
}

// begin notes the first status. The caller holds e.mu.
func (e *exchange) begin(status int) {
	r := &e.response
	r.status, r.pattern = status, e.served.Pattern
	r.took, r.abandoned = e.elapsed(), e.clientLeft()
}

func (e *exchange) clientLeft() bool { return e.cutOff || e.request.canceled() != nil }

// breaks notes why the response is incomplete, unless the client has caused that by leaving. The caller holds e.mu.
func (e *exchange) breaks(why string) {
	if !e.clientLeft() {
		e.response.broken = cmp.Or(e.response.broken, why)
	}
}

func (e *exchange) elapsed() time.Duration {
	if e.passed != nil {
		return time.Since(e.began) - e.passed.LinkDelay()
	}

	return time.Since(e.began)
}

func (e *exchange) wrote(b []byte, n int64, err error) {
	e.mu.Lock()
	defer e.mu.Unlock()

	r := &e.response
	r.written += n

	if int64(len(b)) < n {
		r.page.ended = true // as far as is known
	} else if r.mediaType == "text/html" || (r.mediaType == "" && (r.page.hasHead || r.written-n < maxHead)) {
		r.page.scan(b)
	}

	switch {
	case err == nil, errors.Is(err, http.ErrBodyNotAllowed):
	case errors.Is(err, http.ErrContentLength):
		e.breaks("the body exceeds its Content-Length")
	default:
		e.cutOff = true
	}
}

func (e *exchange) flushed() {
	inflight.Flushed(e.served.Context())

	e.mu.Lock()
	defer e.mu.Unlock()

	e.response.flushed = true
}

func (e *exchange) hijacked() {
	inflight.Hijacked(e.served.Context())

	e.mu.Lock()
	defer e.mu.Unlock()

	e.begin(http.StatusSwitchingProtocols)
	e.count()
}

// end counts the request of a handler that has returned.
func (e *exchange) end(w http.ResponseWriter) {
	e.responds(w, http.StatusOK)

	e.mu.Lock()
	defer e.mu.Unlock()

	r := &e.response
	r.complete = !e.clientLeft()

	if r.written < e.length && e.request.wantsBody() && r.status == http.StatusOK {
		e.breaks("the body is shorter than its Content-Length")
	}

	if e.request.rpc != noRPC {
		r.rpcStatus = cmp.Or(w.Header().Get("Grpc-Status"), trailer(w.Header(), "Grpc-Status"))
	}

	e.count()
}

// trailer returns an undeclared trailer, whose key [http.Header] does not make canonical.
func trailer(h http.Header, name string) string {
	for key, values := range h {
		if strings.EqualFold(key, http.TrailerPrefix+name) && len(values) > 0 {
			return values[0]
		}
	}

	return ""
}

// countOverdue runs concurrently with the handler, so it looks the pattern up again. The mux may be nil.
func (e *exchange) countOverdue(mux *http.ServeMux) {
	e.mu.Lock()
	defer e.mu.Unlock()

	if q, r := &e.request, &e.response; r.status == 0 {
		r.took = e.elapsed()

		if mux != nil {
			_, r.pattern = mux.Handler(&http.Request{Method: q.method, Host: q.host, URL: &url.URL{Path: q.path}})
		}
	}

	e.count()
}

// countPanic also counts a panic after the response has begun, as in the read loop of a WebSocket.
func (e *exchange) countPanic(value any) {
	e.mu.Lock()
	defer e.mu.Unlock()

	if e.response.status == 0 {
		e.begin(http.StatusInternalServerError)
	}

	if err, ok := value.(error); ok && errors.Is(err, http.ErrAbortHandler) {
		e.breaks("the handler aborted the response")
	} else {
		e.response.broken, e.response.panicked = fmt.Sprint("panic: ", value), true
	}

	e.count()
}

// count counts the request. One that was counted while it was open counts again if it ends badly. The caller holds e.mu.
func (e *exchange) count() {
	named := e.response
	named.pattern = cmp.Or(e.named, named.pattern)

	run := classify(&e.request, &e.response)
	if run.Panicked || (!e.excused && (!e.counted || (e.outcome.Timed() && !run.Outcome.Timed()))) {
		e.stats.attribute(&e.request, &named, run)
	}

	e.counted, e.outcome = true, run.Outcome
}
