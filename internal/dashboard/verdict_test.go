package dashboard_test

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/dashboard"
	"github.com/segue-cluster/segue/internal/dashboard/stats"
	"github.com/segue-cluster/segue/internal/httpapi/apitest"
)

func TestVerdictIsSaidOnce(t *testing.T) {
	t.Parallel()

	c := apitest.Example(time.Now())
	apitest.Regress(&c)

	page, _ := get(t, c, "/?rollout=2")
	text := words(t, page)

	for _, want := range []string{"a gate failed errors: route POST /login", "rejected 79 of 79", "segue rollout accept 2", "40 not judged"} {
		if strings.Count(text, want) != 1 || strings.Contains(page, "<img") {
			t.Errorf("want %q once, and no markup from a name:\n%s", want, text)
		}
	}
}

func TestOverdueRolloutSaysWhy(t *testing.T) {
	t.Parallel()

	for want, phase := range map[string]admin.Phase{"gating waiting send traffic": admin.Gating, "extended by": admin.Baking} {
		c := apitest.Example(time.Now())
		ro := &c.Rollouts[0]
		ro.Phase = phase
		ro.Message = "send traffic"
		ro.Gates = []string{"errors"}
		ro.Automatic = true
		ro.StageMS = 1000
		ro.BakeMS = 1000

		if page, _ := get(t, c, "/"); !strings.Contains(words(t, page), want) {
			t.Errorf("the page lacks %q:\n%s", want, words(t, page))
		}
	}
}

// judged has a failed errors gate with a gauge, and a failed latency gate whose gauge shows no difference.
type judged struct{ source }

func (j judged) Trend(revision segue.Revision) stats.Trend {
	worse, same := stats.Pair{New: 100}, stats.Pair{Old: 1e6, New: 1e6}

	t := j.source.Trend(revision)
	t.Gauges = []stats.Gauge{
		{Topic: stats.Errors, Verdict: "fail", Title: "Errors", Unit: stats.Percent, Values: []stats.Pair{worse, worse}, Total: worse},
		{Topic: stats.Latency, Verdict: "fail", Title: "Latency", Values: []stats.Pair{same, same}, Total: same},
	}

	return t
}

func TestPlotsFollowTheGates(t *testing.T) {
	t.Parallel()

	w := httptest.NewRecorder()
	site := dashboard.Pages(judged{source{apitest.New(apitest.Example(time.Now()))}}, nil)["/"]
	site.ServeHTTP(w, httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/", nil))

	text := words(t, w.Body.String())
	if !strings.Contains(text, "Errors fail 1.0.0 0% 1.0.1 100%") || strings.Contains(text, "Error rate") || strings.Contains(text, "Latency") {
		t.Errorf("a plot contradicts its gate:\n%s", text)
	}
}

func TestReleaseShowsItsStanding(t *testing.T) {
	t.Parallel()

	c := apitest.Example(time.Now())
	c.Status.Releases[1].Standing, c.Status.Releases[1].DecidedBy = admin.Rejected, "rollout 2 turned back: <img>"

	page, _ := get(t, c, "/")
	if text := words(t, page); !strings.Contains(text, "rejected : rollout 2 turned back: <img>") {
		t.Errorf("the page lacks the standing:\n%s", text)
	}
}
