package metrics

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/segue-cluster/segue"
)

// A turn appears in the bucket of its duration and all higher ones, whichever CPU counted it.
func TestTurnTimes(t *testing.T) {
	t.Parallel()

	m := newTurnTimes()
	for _, d := range []time.Duration{0, time.Microsecond, time.Microsecond + 1, 3 * time.Millisecond, time.Hour} {
		m.took(d, "")
	}

	m.took(time.Millisecond, segue.ErrHandler.Code())

	r := prometheus.NewRegistry()
	r.MustRegister(m)

	w := httptest.NewRecorder()
	promhttp.HandlerFor(r, promhttp.HandlerOpts{}).ServeHTTP(w, httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/metrics", nil))
	text := w.Body.String()

	for _, want := range []string{
		`segue_turn_errors_total{code="handler"} 1`,
		`segue_turn_seconds_bucket{le="1e-06"} 2`, `segue_turn_seconds_bucket{le="2e-06"} 3`,
		`segue_turn_seconds_bucket{le="0.001024"} 4`, `segue_turn_seconds_bucket{le="0.004096"} 5`,
		`segue_turn_seconds_bucket{le="16.777216"} 5`, `segue_turn_seconds_bucket{le="+Inf"} 6`,
		"segue_turn_seconds_count 6", "segue_turn_seconds_sum 3600.00400",
	} {
		if !strings.Contains(text, want) {
			t.Errorf("no %q in\n%s", want, text)
		}
	}
}
