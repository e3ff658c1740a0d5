//go:build scenarios

package service_test

import (
	"io"
	"net/http"
	"os"
	"regexp"
	"testing"
	"testing/synctest"

	"github.com/segue-cluster/segue/internal/testkit/testcluster"
	"github.com/segue-cluster/segue/seguetest"
)

// Prometheus sees no increase in a series that first appears with a value above zero.
func TestCountersOfAlertsStartAtZero(t *testing.T) {
	t.Parallel()

	rules, err := os.ReadFile("../../../deploy/prometheus/segue.rules.yml")
	if err != nil {
		t.Fatal(err)
	}

	counters := regexp.MustCompile(`(?:increase|rate)\((segue_\w+)(?:\{([^}]*)\})?\[`).FindAllStringSubmatch(string(rules), -1)
	if len(counters) == 0 {
		t.Fatal("no alert uses a counter")
	}

	synctest.Test(t, func(t *testing.T) {
		n := testcluster.Volatile(seguetest.New(t)).Start(release("1.0.0"))
		req, _ := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+n.Addrs().Ops+"/metrics", nil)

		resp, err := n.HTTPClient().Do(req)
		if err != nil {
			t.Fatal(err)
		}
		defer resp.Body.Close()

		metrics, err := io.ReadAll(resp.Body)
		if err != nil {
			t.Fatal(err)
		}

		for _, c := range counters {
			if name, labels := c[1], c[2]; !regexp.MustCompile(`(?m)^` + name + `\b.*` + regexp.QuoteMeta(labels) + `.* 0$`).Match(metrics) {
				t.Errorf("a new node does not report %s{%s} as 0", name, labels)
			}
		}
	})
}
