package routestats

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strings"
	"sync/atomic"
	"time"

	"github.com/felixge/httpsnoop"

	"github.com/segue-cluster/segue/internal/wire"
)

// overdueAfter is when a request without a response is counted as slow. A deadlocked route would otherwise never
// be counted. It is no failure, because a long poll looks the same.
const overdueAfter = 10 * time.Second

// An exchange is one request. It is counted when its response begins, so the lifetime of a stream or a WebSocket
// is not taken for latency.
type exchange struct {
	stats   *Stats
	request *http.Request
	began   time.Time
	upgrade bool
	passed  passedBody // nil unless another node has passed the request with a body

	// Copies of the request's fields, which the handler may change while countOverdue runs.
	method, host string
	url          url.URL

	responded, timed atomic.Bool
}

// A passedBody is the body of a request that another node has passed to this one.
type passedBody interface {
	// LinkDelay returns how long its reads have waited for the link between the nodes.
	LinkDelay() time.Duration
}

// wantsUpgrade excludes h2c and TLS, which clients offer with ordinary requests and servers may ignore.
func wantsUpgrade(r *http.Request) bool {
	protocol, _, _ := strings.Cut(r.Header.Get("Upgrade"), "/")

	return protocol != "" && !strings.EqualFold(protocol, "h2c") && !strings.EqualFold(protocol, "TLS")
}

// observe wraps w so that its response is counted. The wrapper has the same optional interfaces as w.
func (e *exchange) observe(w http.ResponseWriter) http.ResponseWriter {
	return httpsnoop.Wrap(w, httpsnoop.Hooks{
		WriteHeader: func(next httpsnoop.WriteHeaderFunc) httpsnoop.WriteHeaderFunc {
			return func(status int) {
				if status >= http.StatusOK { // an upgrade counts once the connection is hijacked
					e.respond(status)
				}

				next(status)
			}
		},
		Write: func(next httpsnoop.WriteFunc) httpsnoop.WriteFunc {
			return func(b []byte) (int, error) {
				e.respond(http.StatusOK)

				return next(b)
			}
		},
		ReadFrom: func(next httpsnoop.ReadFromFunc) httpsnoop.ReadFromFunc {
			return func(r io.Reader) (int64, error) {
				e.respond(http.StatusOK)

				return next(r)
			}
		},
		Flush: func(next httpsnoop.FlushFunc) httpsnoop.FlushFunc {
			return func() {
				e.respond(http.StatusOK)
				next()
			}
		},
		Hijack: func(next httpsnoop.HijackFunc) httpsnoop.HijackFunc {
			return func() (net.Conn, *bufio.ReadWriter, error) {
				conn, buffered, err := next()
				if err == nil {
					e.respond(http.StatusSwitchingProtocols)
				}

				return conn, buffered, err
			}
		},
	})
}

// respond counts the first status of the response.
func (e *exchange) respond(status int) {
	if e.responded.Swap(true) {
		return
	}

	pattern := e.request.Pattern
	if unrouted(pattern, status) || e.reportsUnready(status) || e.confirmsNotFound(status) {
		return
	}

	switch stratum := stratumOf(e.url.Path); {
	case e.request.Context().Err() != nil: // the client has left, which causes errors; only its wait counts
		e.countDuration(pattern)
	case e.upgrade && status != http.StatusSwitchingProtocols && !deniesClient(status):
		e.stats.counter(pattern).Fail(stratum, new(fmt.Sprint("upgrade failed with status ", status)))
	case status >= http.StatusInternalServerError:
		e.stats.counter(pattern).Fail(stratum, new(fmt.Sprint("status ", status)))
	case status >= http.StatusBadRequest:
		e.stats.counter(pattern).Reject(stratum, new(fmt.Sprint("status ", status)))
	default:
		e.countDuration(pattern)
	}
}

// deniesClient reports whether a status concerns one client rather than the handshake. A rollout makes clients
// reconnect, and the credentials or rooms of some have expired since they connected.
func deniesClient(status int) bool {
	switch status {
	case http.StatusUnauthorized, http.StatusForbidden, http.StatusNotFound, http.StatusGone, http.StatusTooManyRequests:
		return true
	}

	return false
}

// unrouted reports whether a response means that the release has no such route, as for a scanner or after the
// route's removal. A catch-all pattern receives those requests too. For its own redirects, a mux may report the
// client's path as the pattern.
func unrouted(pattern string, status int) bool {
	catchAll := pattern == "" || strings.HasSuffix(pattern, "/") || strings.HasSuffix(pattern, "...}")

	return catchAll && (status == http.StatusNotFound || status == http.StatusMethodNotAllowed || status == http.StatusTemporaryRedirect)
}

// reportsUnready reports whether a response tells a probe that the node is not ready, which is expected while its release is on trial.
func (e *exchange) reportsUnready(status int) bool {
	return status == http.StatusServiceUnavailable && e.stats.IsProbe != nil && e.stats.IsProbe(e.request)
}

// confirmsNotFound reports whether a response is a 4xx after the other release's 404. Counting it would give a release with a
// small share of the clients the missing paths of all of them.
func (e *exchange) confirmsNotFound(status int) bool {
	rejects := status >= http.StatusBadRequest && status < http.StatusInternalServerError

	return rejects && e.stats.IsSecondTry != nil && e.stats.IsSecondTry(e.request)
}

func (e *exchange) countDuration(pattern string) {
	if e.timed.Swap(true) {
		return
	}

	took := time.Since(e.began)
	if e.passed != nil {
		took -= e.passed.LinkDelay()
	}

	counter, stratum := e.stats.counter(pattern), stratumOf(e.url.Path)
	counter.Succeed(stratum)
	counter.Took(stratum, took)
}

// countOverdue runs concurrently with the handler, so it looks the pattern up again. The mux may be nil.
func (e *exchange) countOverdue(mux *http.ServeMux) {
	if e.responded.Load() {
		return
	}

	pattern := ""
	if mux != nil {
		_, pattern = mux.Handler(&http.Request{Method: e.method, Host: e.host, URL: &e.url})
	}

	e.countDuration(pattern)
}

// countPanic also counts a panic after the response has begun, as in the read loop of a WebSocket.
func (e *exchange) countPanic(value any) {
	if err, ok := value.(error); ok && errors.Is(err, http.ErrAbortHandler) {
		e.respond(http.StatusInternalServerError)

		return
	}

	counter, text := e.stats.counter(e.request.Pattern), wire.Clip(fmt.Sprint("panic: ", value), maxText)
	counter.Panic(text)

	if !e.responded.Swap(true) {
		counter.Fail(stratumOf(e.url.Path), &text)
	}
}
