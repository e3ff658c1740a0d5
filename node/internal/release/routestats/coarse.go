package routestats

import (
	"net/http"
	"strings"

	"github.com/segue-cluster/segue/node/internal/core/paired"
)

// Coarse returns the same requests as Segue 0.5.0 counts them. That version knows only the pattern that a mux has set, so it has
// the responses of middleware, RPC methods and probes under other names. Only equal ways of counting can be compared.
func (s *Stats) Coarse() *Stats {
	if s.coarse.Load() == nil {
		s.coarse.CompareAndSwap(nil, &Stats{})
	}

	return s.coarse.Load()
}

// countCoarse counts a request for [Stats.Coarse]. The response must have the pattern of the mux.
func (s *Stats) countCoarse(q *request, r *response, run Run) {
	catchAll := r.pattern == "" || strings.HasSuffix(r.pattern, "/") || strings.HasSuffix(r.pattern, "...}")
	unrouted := r.status == http.StatusNotFound || r.status == http.StatusMethodNotAllowed || r.status == http.StatusTemporaryRedirect
	rejects := r.status/100 == 4

	run.Outcome, run.Lasts = paired.Succeeded, false

	switch {
	case r.panicked:
		run.Outcome = paired.Failed
	case catchAll && unrouted, q.probe && r.status == http.StatusServiceUnavailable, q.secondTry && rejects:
		return
	case r.status == 0, r.abandoned:
	case r.status >= http.StatusInternalServerError, q.upgrade && r.status != http.StatusSwitchingProtocols && !deniesClient(r.status):
		run.Outcome = paired.Failed
	case rejects:
		run.Outcome = paired.Rejected
	}

	s.Coarse().count(entryPoint{paired.Route, r.pattern}, q.client, run)
}

// deniesClient reports whether the status of a refused upgrade concerns the client rather than the handshake.
func deniesClient(status int) bool {
	switch status {
	case http.StatusUnauthorized, http.StatusForbidden, http.StatusNotFound, http.StatusGone, http.StatusTooManyRequests:
		return true
	}

	return false
}
