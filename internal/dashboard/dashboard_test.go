package dashboard_test

import (
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/dashboard"
	"github.com/segue-cluster/segue/internal/httpapi"
	"github.com/segue-cluster/segue/internal/httpapi/apitest"
)

// get asks the admin listener of a cluster, as a browser on its machine would.
func get(t *testing.T, c apitest.Cluster, path string) (text string, header http.Header) {
	t.Helper()

	b := apitest.New(c)
	r := httptest.NewRequestWithContext(t.Context(), http.MethodGet, "http://127.0.0.1:7950"+path, nil)
	w := httptest.NewRecorder()
	httpapi.Admin(b, httpapi.Options{Pages: dashboard.Pages(source{b}, nil)}).ServeHTTP(w, r)

	if w.Code != http.StatusOK {
		t.Fatalf("GET %s = %d %s", path, w.Code, w.Body)
	}

	return w.Body.String(), w.Header()
}

// words returns the text of a page as one line, without what only the eye sees.
func words(t *testing.T, page string) string {
	t.Helper()

	var text []string

	d := xml.NewDecoder(strings.NewReader(page))
	for {
		token, err := d.Token()
		if errors.Is(err, io.EOF) {
			return strings.Join(strings.Fields(strings.Join(text, " ")), " ")
		}

		if err != nil {
			t.Fatalf("the page is not well-formed: %v", err)
		}

		if s, ok := token.(xml.CharData); ok {
			text = append(text, string(s))
		}
	}
}

func rolling(edit func(ro *admin.Rollout)) func(c *apitest.Cluster) {
	return func(c *apitest.Cluster) { edit(&c.Rollouts[0]) }
}

func TestStates(t *testing.T) {
	t.Parallel()

	for name, tt := range map[string]struct {
		edit func(c *apitest.Cluster)
		want []string
		not  []string
	}{
		"forming": {
			func(c *apitest.Cluster) {
				*c = apitest.Cluster{Status: admin.Status{Health: admin.Forming, Reasons: []string{"the cluster has not formed yet"}}}
			},
			[]string{"Segue forming the cluster has not formed yet", "Leader none", "Rollout none yet", "Lost 0 processes"},
			[]string{"Next"},
		},
		"healthy, with a release that waits": {
			func(c *apitest.Cluster) {
				c.Rollouts, c.Losses = nil, nil
				c.Status.Health = admin.Healthy
				c.Status.Reasons = nil
				c.Status.Losses = admin.LossCounts{}
				c.Status.Releases[0].Shards, c.Status.Releases[1].Shards = 8, 0
			},
			[]string{"donation-prod healthy", "Lost 0 processes", "Next segue rehearse --to 1.0.1 segue rollout start --to 1.0.1 --watch"},
			[]string{"degraded"},
		},
		"half way, degraded, lost": {
			func(*apitest.Cluster) {},
			[]string{
				"donation-prod degraded " + apitest.Name(2) + " is suspect shard 6 lost 3 processes",
				"Leader " + apitest.Name(0) + " Voters 3/3, tolerates 1 failure",
				"Cutover pauses p50 0.11ms, p99 0.42ms, max 6.03ms", "Lost 5 processes Losses segue losses",
				"Rollout 2 1.0.0 → 1.0.1 progressing continues to 100% automatically", "5% done 50% 100%",
				"2/8 shards on 1.0.1, 2 moving, 1 held. 2,314 processes moved, 1 quarantined, 0 lost.",
				`shard 4 campaign/odd: transform campaign 1 to 2: currency "XYZ" is unknown`,
				"Next segue rollout status 2 --watch segue rollout abort 2",
				"4 owned 2 moving 1 held 1 lost", "10.0.3.11:7946: 2 owned, 1 moving", "1.0.1 2 nodes, 2 shards, 25.0%",
				"suspect: gossip suspects it, raft heard from it 12ms ago", "rollout 2 from 1.0.0 to 1.0.1 was started by alice",
			},
			nil,
		},
		"paused": {
			rolling(func(ro *admin.Rollout) { ro.Phase, ro.Message = admin.Paused, "paused by bob: errors rise" }),
			[]string{"paused waiting for an operator paused by bob: errors rise", "Next segue rollout resume 2 segue rollout abort 2"},
			nil,
		},
		"baking": {
			rolling(func(ro *admin.Rollout) {
				ro.Phase = admin.Baking
				ro.Stage = 3
				ro.BakeMS = 7_200_000
				ro.Updated = time.Now().Add(-time.Hour)
			}),
			[]string{
				"baking 2h0m, 59m", "left; until then undo moves no state", "5% done 50% done 100% done bake 2h0m",
				"Next segue rollout undo segue rollout finalize 2",
			},
			nil,
		},
		"completed": {
			rolling(func(ro *admin.Rollout) { ro.Phase = admin.Completed }),
			[]string{"completed", "Next segue rollout undo --watch"},
			[]string{"rollout abort"},
		},
		"without a leader": {
			func(c *apitest.Cluster) { c.Status.Leader, c.Status.Health = "", admin.Unavailable },
			[]string{"donation-prod unavailable", "Leader none showing the last known state"},
			nil,
		},
		"accepted losses": {
			func(c *apitest.Cluster) { c.Losses[0].Accepted = 40001 },
			[]string{"Lost 5 processes , accepted", "lost in 1 shard, accepted"},
			nil,
		},
	} {
		c := apitest.Example(time.Now())
		tt.edit(&c)

		page, _ := get(t, c, "/")
		text := words(t, page)

		for _, want := range tt.want {
			if !strings.Contains(text, want) {
				t.Errorf("%s: the page does not say %q:\n%s", name, want, text)
			}
		}

		for _, not := range tt.not {
			if strings.Contains(text, not) {
				t.Errorf("%s: the page says %q:\n%s", name, not, text)
			}
		}
	}
}

// Names of nodes and processes, and reasons, cannot inject markup.
func TestTextsAreEscaped(t *testing.T) {
	t.Parallel()

	const evil = `"'><script>alert(1)</script><img src=x onerror=alert(1)>`

	c := apitest.Example(time.Now())
	c.Status.Cluster = evil
	c.Status.Leader = evil
	c.Status.Node = evil
	c.Status.Reasons = []string{evil}
	c.Status.Releases[0].Release = evil

	ro := &c.Rollouts[0]
	ro.From = evil
	ro.To = evil
	ro.Actor = evil
	ro.Reason = evil
	ro.Message = evil
	ro.Ledger.Held[0].Process, ro.Ledger.Held[0].Reason = evil, evil

	for i := range c.Members {
		m := &c.Members[i]
		m.Node = evil
		m.Release = evil
		m.State = evil
		m.Flags = []admin.Flag{{Code: evil, Text: evil}}
	}

	for i := range c.Events {
		c.Events[i].Type, c.Events[i].Text = evil, evil
	}

	ro.Opinions = []admin.Opinion{{Gate: evil, Verdict: evil, Why: evil}}
	ro.Measurements = &admin.Measurements{EntryPoints: []admin.EntryPoint{{Name: evil, Status: evil, Why: evil}, {Name: evil, Status: admin.EntryNotJudged}}}
	ro.Ledger.Hooks = []admin.HookResult{{Hook: evil, State: evil, Target: evil, Node: evil, Message: evil}}
	ro.Ledger.Answers = &admin.Answers{
		Compared: []admin.ComparedHandler{{Handler: evil}}, NotCompared: []admin.NotCompared{{Handler: evil, Reason: evil}},
		Differences: []admin.Difference{{Handler: evil, Field: evil, Status: evil, Keys: []string{evil}}},
	}
	c.Losses[0].Node = evil

	for _, query := range []string{"", "rollouts", "rollout=2", "kinds", "kind=campaign", "node=" + url.QueryEscape(evil)} {
		page, _ := get(t, c, "/?"+query)
		words(t, page)
		if strings.Contains(page, "<script>") || strings.Contains(page, "<img") {
			t.Errorf("page %q has foreign markup:\n%s", query, page)
		}
	}
}

// The page is whole without its script, loads nothing from elsewhere, and what is
// drawn is also said.
func TestMarkup(t *testing.T) {
	t.Parallel()

	c := apitest.Example(time.Now())
	page, header := get(t, c, "/")

	if got := header.Get("Content-Security-Policy"); !strings.HasPrefix(got, "default-src 'none'; script-src 'self'; style-src 'self';") {
		t.Errorf("Content-Security-Policy = %q", got)
	}

	if !strings.Contains(page, `<noscript><meta http-equiv="refresh"`) {
		t.Error("without scripts the page stays as it is")
	}

	ids, labels := map[string]bool{}, map[string]bool{}

	for d := xml.NewDecoder(strings.NewReader(page)); ; {
		token, err := d.Token()
		if err != nil {
			break // words looks at it
		}

		e, ok := token.(xml.StartElement)
		if !ok {
			continue
		}

		named := false

		for _, a := range e.Attr {
			switch name := a.Name.Local; {
			case name == "src" || name == "href":
				get(t, c, "/"+a.Value)
			case name == "style" || strings.HasPrefix(name, "on"):
				t.Errorf("<%s %s=%q> is against the policy", e.Name.Local, name, a.Value)
			case name == "id":
				ids[a.Value] = true
			case name == "aria-labelledby":
				labels[a.Value] = true
			case name == "role" && a.Value == "img", name == "aria-hidden":
				named = true
			}
		}

		if e.Name.Local == "svg" && !named {
			t.Error("a drawing has no text and is not hidden")
		}
	}

	for id := range labels {
		if !ids[id] {
			t.Errorf("nothing has the id %q", id)
		}
	}
}

// large returns a cluster with as many shards and nodes as one may have, in the middle
// of a rollout.
func large() apitest.Cluster {
	const shards, nodes = 4096, 600

	c := apitest.Example(time.Now())
	c.Owners, c.Members = nil, nil
	c.Status.Shards = admin.ShardCounts{Total: shards, Owned: shards / 2, Moving: shards / 2}

	for i := range nodes {
		release := c.Status.Releases[i%2].Release
		c.Members = append(c.Members, admin.Member{
			Node: fmt.Sprintf("donation_platform_%s@10.0.%d.%d:7946", release, i/250, i%250), ID: segue.NodeID{byte(i), byte(i >> 8), 1},
			Release: release, Hosting: true, State: "ok", Gossip: admin.StatusAlive, Lease: admin.LeaseRuns,
		})
	}

	for i := range shards {
		m := &c.Members[i%nodes]
		o := admin.Owner{Shard: segue.ShardID(i), Owner: m.Node, OwnerID: m.ID, Release: m.Release, State: admin.ShardOwned}

		if i%2 == 0 {
			o.State = admin.ShardOpening
		}

		c.Owners = append(c.Owners, o)
	}

	return c
}

func TestSize(t *testing.T) {
	t.Parallel()

	const limit = 200 << 10

	page, _ := get(t, large(), "/")
	words(t, page)
	if len(page) > limit {
		t.Errorf("the page of a large cluster has %d bytes, want at most %d", len(page), limit)
	}

	if !strings.Contains(page, "and 540 more") {
		t.Error("the page does not say how many members it leaves out")
	}
}

func BenchmarkPage(b *testing.B) {
	src := source{apitest.New(large())}
	h := dashboard.Pages(src, nil)["/"]
	r := httptest.NewRequestWithContext(b.Context(), http.MethodGet, "/", nil)

	for b.Loop() {
		h.ServeHTTP(httptest.NewRecorder(), r)
	}
}
