package dashboard_test

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/dashboard"
	"github.com/segue-cluster/segue/internal/dashboard/stats"
	"github.com/segue-cluster/segue/internal/httpapi/apitest"
)

// source adds measurements to a fake backend.
type source struct{ *apitest.Backend }

// Trend has two seconds. The new release is idle in the first, and the old one reports no memory.
func (source) Trend(segue.Revision) stats.Trend {
	old := stats.Load{Turns: 400, P99: 512 * time.Microsecond}
	next := stats.Load{Turns: 100, Failed: 5, P99: 2 * time.Millisecond, Memory: 48 << 20}

	return stats.Trend{
		Points: []stats.Point{
			{At: time.Unix(1, 0), Length: time.Second, Step: "5%", Old: old},
			{At: time.Unix(2, 0), Length: time.Second, Step: "50%", Old: old, New: next},
		},
		Total: stats.Point{Length: 2 * time.Second, Old: stats.Load{Turns: 800, P99: old.P99}, New: next},
	}
}

func (source) Load(context.Context, segue.NodeID) (stats.Load, bool) {
	return stats.Load{Turns: 12345, Failed: 6, P99: time.Millisecond, Memory: 3 << 29}, true
}

func (source) Census(context.Context) []stats.Count {
	return []stats.Count{{Node: apitest.Name(0), Kind: "campaign", Processes: 1500}, {Node: apitest.Name(1), Kind: "campaign", Processes: 20}}
}

func TestPages(t *testing.T) {
	t.Parallel()

	const dead = "donation_1.0.0@gone:7946"

	c := apitest.Example(time.Now())
	c.Losses = []admin.Loss{{Node: dead, Shard: 1, Count: 2, Rollout: 2}, {Node: dead, Shard: 2, Count: 3, Rollout: 2}, {Node: "stopped", Stranded: true}}
	c.Events = append(c.Events, admin.Event{Index: 1, Type: "cluster.raised", Text: "command level raised to 7"})

	ro := &c.Rollouts[0]
	ro.Opinions = []admin.Opinion{{Verdict: "pass", Why: "latency: fine"}, {Gate: "errors", Verdict: "fail", Why: "errors: too many"}}
	ro.Measurements = &admin.Measurements{
		EntryPoints: []admin.EntryPoint{
			{Name: "route GET /a", Status: admin.EntryFailed, Old: admin.RouteStats{Requests: 70, P90MS: 2}, New: admin.RouteStats{Requests: 9, Failed: 8}},
			{Name: "campaign.close", Status: admin.EntryNotJudged},
		},
		Resources: &admin.ResourceComparison{New: admin.ResourceUsage{Nodes: 3, HeapBytes: 48 << 20, Goroutines: 400, FileDescriptors: new(uint64(1407)), CPUCores: 0.5}},
	}
	ro.Ledger.Hooks = []admin.HookResult{{Hook: admin.BeforeMove, State: admin.HookFailed, Target: "https://migrate", Attempts: 2, Message: "timed out"}}
	ro.Ledger.Answers = &admin.Answers{
		Differences: []admin.Difference{{Handler: "campaign.total", Field: "reply.Cents", Status: admin.DifferenceAccepted, Processes: 7, Keys: []string{"a", "b"}}},
		NotCompared: []admin.NotCompared{{Handler: "campaign.open", Reason: "it is a write", Processes: 9}},
	}

	for query, wants := range map[string][]string{
		"": {
			"Is 1.0.1 worse than 1.0.0? Yes, a gate failed", "errors: too many fail errors pass latency: fine",
			"Calls per second 1.0.0 400 1.0.1 50", "Error rate 1.0.0 0% 1.0.1 5%", "Latency, p99 1.0.0 0.512 ms 1.0.1 2 ms",
			"Memory per node 1.0.0 no data 1.0.1 48 MiB", "failed before move : https://migrate, 2 attempts; timed out",
			"GET /a 70 requests, p90 2.00ms 9 requests, 8 failed", "1.0.1 3 48 MiB 400 1,407 0.50", "0 – 0.00", "1 not judged: campaign.close",
			"campaign.total reply.Cents accepted 7 a, b", "not compared campaign.open on 9 processes: it is a write",
			dead + " died during rollout 2 : 5 processes lost in 2 shards", "stopped is stopped: 1 shard waiting for its checkpoint",
		},
		"rollouts":                      {"2: 1.0.0 → 1.0.1 progressing", "1: "},
		"rollout=1":                     {"Rollout 1", "no gates; compare the plots", "Shard moves"},
		"kinds":                         {"campaign 1,520 v1 v2 changed", "sponsor 0 absent v1 changed"},
		"kind=campaign":                 {"state v1 v2 changed donate v2 v2 Processes 1,520", apitest.Name(1) + " 20"},
		"node=" + url.QueryEscape(dead): {"no longer a member", "5 processes lost"},

		"node=" + url.QueryEscape(apitest.Name(0)): {"Calls 12,345 Errors 6 Latency, p99 1 ms Memory now 1.5 GiB", "campaign 1,500"},
	} {
		page, _ := get(t, c, "/?"+query)
		text := words(t, page)

		for _, want := range wants {
			if !strings.Contains(text, want) || strings.Contains(text, "command level") {
				t.Errorf("page %q lacks %q, or shows an internal event:\n%s", query, want, text)
			}
		}
	}

	// On an axis up to 6%, the error rate has no value in the first second and 5% in the second.
	if page, _ := get(t, c, "/"); !strings.Contains(page, `<path class="old" d="M25.0 100.0h0L75.0 100.0"/><path class="new" d="M75.0 16.7h0"/>`) {
		t.Errorf("wrong plot of the error rate:\n%s", page)
	}
}

func TestMissingPages(t *testing.T) {
	t.Parallel()

	site := dashboard.Pages(source{apitest.New(apitest.Example(time.Now()))}, nil)["/"]

	for _, query := range []string{"rollout=99", "rollout=x", "node=", "node=%3Cb%3E", "kind=campaign.donate", "kind="} {
		w := httptest.NewRecorder()
		site.ServeHTTP(w, httptest.NewRequestWithContext(t.Context(), http.MethodGet, fmt.Sprint("/?", query), nil))

		if text := words(t, w.Body.String()); w.Code != http.StatusNotFound || !strings.Contains(text, "not found") {
			t.Errorf("%s: %d %s", query, w.Code, text)
		}
	}
}
