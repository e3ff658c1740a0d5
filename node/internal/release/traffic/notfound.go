package traffic

import (
	"bufio"
	"context"
	"io"
	"maps"
	"net"
	"net/http"
	"runtime/debug"
	"strconv"
	"time"

	"github.com/felixge/httpsnoop"

	"github.com/segue-cluster/segue/node/internal/release/traffic/link"
)

// maxHeld is how much of a 404 response waits for the end of its handler, which is as much as net/http buffers anyway. A longer
// response makes the handler wait instead.
const maxHeld = 2 << 10

// secondTryTimeout is how long the other release gets to begin its response.
const secondTryTimeout = 5 * time.Second

// tryBoth is [Splitter.try], but tries the other release if the first lacks an asset. A page from either release then loads.
func (s *Splitter) tryBoth(w http.ResponseWriter, r *http.Request, client uint64, first way) bool {
	if !first.retries {
		return s.try(w, r, first)
	}

	paths := s.cfg.AssetPaths
	if first.kind == passed {
		paths = first.link.terms.AssetPaths
	}

	wanted := assetOf(r, paths)
	if wanted == noAsset {
		return s.try(w, r, first)
	}

	initial := w.Header().Clone()
	f := &firstTry{w: w, retry: func() http.Header { return s.tryOther(w, r, client, wanted, initial) }}

	// The handler may change its request's header and URL, which the second try needs as they arrived.
	own := r.Clone(r.Context())
	if !s.try(intercept(w, f, httpsnoop.Hooks{}), own, first) {
		return false
	}

	f.settle()

	if f.replaced != nil {
		replaceHeader(w, f.replaced) // for its trailers
	}

	return true
}

// tryOther runs a request on the client's other release. It returns the final header if that release's response was sent, and
// otherwise nil.
func (s *Splitter) tryOther(w http.ResponseWriter, r *http.Request, client uint64, wanted asset, initial http.Header) (header http.Header) {
	to := s.way(client, true)
	if to.kind == nowhere {
		return nil
	}

	s.postponeTimeouts(w, r, secondTryTimeout)

	ctx, cancel := context.WithCancelCause(link.WithSecondTry(r.Context()))
	defer cancel(nil)

	abandon := func() { cancel(link.ErrAbandoned) }

	t := &secondTry{w: w, header: initial, abandon: abandon, patience: time.AfterFunc(secondTryTimeout, abandon)}
	defer t.patience.Stop()

	defer func() {
		if t.chosen {
			return
		}

		// The first response stands, whatever has happened here.
		if v := recover(); v != nil && v != http.ErrAbortHandler { //nolint:errorlint // as in net/http
			link.Logf(s.server, "http: panic serving %v: %v\n%s", r.RemoteAddr, v, debug.Stack())
		}
	}()

	ownHeader := func(httpsnoop.HeaderFunc) httpsnoop.HeaderFunc { return func() http.Header { return t.header } }
	run := func(w http.ResponseWriter, r *http.Request) bool { return s.try(w, r, to) }

	if wanted.fetch(intercept(w, t, httpsnoop.Hooks{Header: ownHeader}), r.WithContext(ctx), run) && t.sends() {
		return t.header
	}

	return nil
}

// An interceptor decides whether a response reaches the client.
type interceptor interface {
	WriteHeader(status int)
	io.Writer

	// sends is called before the response is flushed or hijacked. It reports whether that may happen.
	sends() bool
	// hijacks is like sends, but implies no status.
	hijacks() bool
}

// intercept returns a writer with the optional interfaces of w, whose output goes through an interceptor.
func intercept(w http.ResponseWriter, i interceptor, hooks httpsnoop.Hooks) http.ResponseWriter {
	hooks.WriteHeader = func(httpsnoop.WriteHeaderFunc) httpsnoop.WriteHeaderFunc { return i.WriteHeader }
	hooks.Write = func(httpsnoop.WriteFunc) httpsnoop.WriteFunc { return i.Write }
	hooks.Flush = func(next httpsnoop.FlushFunc) httpsnoop.FlushFunc {
		return func() {
			if i.sends() {
				next()
			}
		}
	}
	hooks.ReadFrom = func(next httpsnoop.ReadFromFunc) httpsnoop.ReadFromFunc {
		return func(r io.Reader) (int64, error) {
			if i.sends() {
				return next(r)
			}

			return io.Copy(i, r)
		}
	}
	hooks.Hijack = func(next httpsnoop.HijackFunc) httpsnoop.HijackFunc {
		return func() (net.Conn, *bufio.ReadWriter, error) {
			if i.hijacks() {
				return next()
			}

			return nil, nil, http.ErrHijacked
		}
	}

	return httpsnoop.Wrap(w, hooks)
}

func replaceHeader(w http.ResponseWriter, header http.Header) {
	clear(w.Header())
	maps.Copy(w.Header(), header)
}

// A firstTry holds a 404 response back until the other release has been tried. That happens after the handler has returned if
// possible, because it may hold a lock that the second try of another request needs.
type firstTry struct {
	w     http.ResponseWriter
	retry func() http.Header

	begun    bool
	header   http.Header // of the held response; nil unless one is held
	body     []byte
	limit    int         // of body
	replaced http.Header // of the other release's response, if the client got that
}

// WriteHeader implements interceptor.
func (f *firstTry) WriteHeader(status int) {
	switch {
	case f.header != nil || f.replaced != nil:
	case status == http.StatusNotFound && !f.begun:
		f.header, f.limit = f.w.Header().Clone(), maxHeld

		if length, err := strconv.Atoi(f.header.Get("Content-Length")); err == nil {
			f.limit = min(length, maxHeld) // net/http must refuse an excess
		}
	default:
		f.w.WriteHeader(status)
	}

	f.begun = f.begun || status >= http.StatusOK || status == http.StatusSwitchingProtocols
}

// Write implements interceptor.
func (f *firstTry) Write(p []byte) (int, error) {
	if f.header != nil && len(f.body)+len(p) <= f.limit {
		f.body = append(f.body, p...)

		return len(p), nil
	}

	if !f.sends() {
		return len(p), nil
	}

	return f.w.Write(p)
}

func (f *firstTry) sends() bool {
	f.begun = true
	f.settle()

	return f.replaced == nil
}

func (f *firstTry) hijacks() bool { return f.sends() }

// settle tries the other release if a response is held, and sends that response unless the other has a better one.
func (f *firstTry) settle() {
	if f.header == nil {
		return
	}

	header, later := f.header, f.w.Header().Clone()
	f.header = nil

	f.replaced = f.retry()
	if f.replaced != nil {
		return
	}

	replaceHeader(f.w, header)
	f.w.WriteHeader(http.StatusNotFound)
	replaceHeader(f.w, later)

	_, _ = f.w.Write(f.body) // it is only buffered
}

// A secondTry sends a response unless it is an error, which the first try may have caused by using up a nonce or a quota.
type secondTry struct {
	w        http.ResponseWriter
	header   http.Header
	abandon  func()
	patience *time.Timer

	decided, chosen bool
}

// WriteHeader implements interceptor.
func (t *secondTry) WriteHeader(status int) {
	if t.decided || (status < http.StatusOK && status != http.StatusSwitchingProtocols) {
		return
	}

	if t.decide(status < http.StatusBadRequest) {
		t.w.WriteHeader(status)
	}
}

// decide chooses a useful response that has begun in time, and abandons any other.
func (t *secondTry) decide(useful bool) bool {
	if t.decided {
		return t.chosen
	}

	t.decided, t.chosen = true, t.patience.Stop() && useful

	if t.chosen {
		replaceHeader(t.w, t.header)
	} else {
		t.abandon()
	}

	return t.chosen
}

// Write implements interceptor.
func (t *secondTry) Write(p []byte) (int, error) {
	if !t.sends() {
		return len(p), nil
	}

	return t.w.Write(p)
}

func (t *secondTry) sends() bool {
	t.WriteHeader(http.StatusOK)

	return t.chosen
}

func (t *secondTry) hijacks() bool { return t.decide(true) }
