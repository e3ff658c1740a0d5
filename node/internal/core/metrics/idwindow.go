package metrics

import (
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/internal/base/clock"
)

// idWarningEvery is the least time between two warnings about evicted request IDs.
const idWarningEvery = time.Minute

// IDWindow reports when processes remember request IDs for less than [handoff.Retention].
type IDWindow struct {
	log        *slog.Logger
	now        clock.Clock
	evicted    prometheus.Counter
	quietUntil atomic.Int64
}

// NewIDWindow registers the counter of evicted request IDs.
func NewIDWindow(log *slog.Logger, now clock.Clock, registry prometheus.Registerer) *IDWindow {
	w := &IDWindow{log: log, now: now, evicted: prometheus.NewCounter(prometheus.CounterOpts{
		Name: "segue_request_ids_evicted_total",
		Help: "Request IDs forgotten in less than two minutes. A retry of such a request runs again.",
	})}
	registry.MustRegister(w.evicted)

	return w
}

// Trace returns a hook that reports an eviction and passes it to next, if that is set.
func (w *IDWindow) Trace(next func(handoff.IDEviction)) func(handoff.IDEviction) {
	return func(e handoff.IDEviction) {
		w.report(e)

		if next != nil {
			next(e)
		}
	}
}

func (w *IDWindow) report(e handoff.IDEviction) {
	w.evicted.Add(float64(e.IDs))

	now, until := w.now(), w.quietUntil.Load()
	if now < until || !w.quietUntil.CompareAndSwap(until, now+int64(idWarningEvery)) {
		return
	}

	w.log.Warn("deduplication window shrank; older retries will run again",
		"process", e.Process.String(), "window", e.Window.Round(time.Millisecond),
		"remedy", "raise Limits.OnceIDs of the kind, or spread the load over more processes")
}
