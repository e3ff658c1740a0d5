package httpapi

import (
	"bytes"
	"net/http"
	"strings"

	"github.com/segue-cluster/segue/internal/text/scrub"
)

// A Masker is an [AdminBackend] whose service may have masked fields.
type Masker interface {
	// Masks reports whether the service may have masked fields. The text of a panic could quote them, so it is
	// then hidden even from callers with the admin token, not only from those with the read-only token.
	Masks() bool
}

// reports tells whether an operation's result is a report on the cluster, from which the texts of panics can be
// filtered. Other results may carry the service's data, which a filter could corrupt, so those operations do their
// own masking.
func (r route) reports() bool {
	return r.viewable() || strings.HasPrefix(r.path, "/v1/rollouts") || strings.HasPrefix(r.path, "/v1/members") ||
		strings.HasPrefix(r.path, "/v1/dead-letters") || r.path == "/v1/rehearsals" || r.path == "/v1/restores" ||
		r.path == "/v1/backups/restore"
}

// withholdPanics removes the texts of panics from a report or an error, unless the caller may see them. For the read-only
// token it also removes the errors of the service's code.
func (a *adminHandler) withholdPanics(report bool, next http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		m, ok := a.b.(Masker)
		if !ReadOnly(r.Context()) && (!ok || !m.Masks()) {
			next(w, r)

			return
		}

		f := &panicFilter{ResponseWriter: w, active: report, filter: scrub.Panics}
		if ReadOnly(r.Context()) {
			f.filter = scrub.Causes
		}

		next(f, r)

		_ = f.emit(f.pending.Len()) // fails only if the client is gone
	}
}

// A panicFilter removes the texts of panics from a response. So that no such text is split between two writes, it
// buffers JSON up to the end of a line, and HTML up to the end of the response.
type panicFilter struct {
	http.ResponseWriter

	filter  scrub.Filter
	active  bool
	pending bytes.Buffer
}

// Unwrap serves [http.ResponseController].
func (f *panicFilter) Unwrap() http.ResponseWriter { return f.ResponseWriter }

// WriteHeader implements [http.ResponseWriter].
func (f *panicFilter) WriteHeader(status int) {
	f.active = f.active || status >= http.StatusBadRequest
	if f.active {
		f.Header().Del("Content-Length")
	}

	f.ResponseWriter.WriteHeader(status)
}

// Write implements [http.ResponseWriter].
func (f *panicFilter) Write(b []byte) (int, error) {
	if !f.active {
		return f.ResponseWriter.Write(b)
	}

	f.pending.Write(b)

	if f.isPage() {
		return len(b), nil
	}

	return len(b), f.emit(bytes.LastIndexByte(f.pending.Bytes(), '\n') + 1)
}

func (f *panicFilter) isPage() bool {
	return strings.HasPrefix(f.Header().Get("Content-Type"), "text/html")
}

func (f *panicFilter) emit(n int) error {
	if n == 0 {
		return nil
	}

	clean := f.filter.JSON
	if f.isPage() {
		clean = f.filter.HTML
	}

	_, err := f.ResponseWriter.Write(clean(f.pending.Next(n)))

	return err
}
