//go:build simulation

package gates

import (
	"context"
	"net/http"
	"net/http/httptest"
	"net/url"
	"testing"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/cluster/rollout"
	"github.com/segue-cluster/segue/internal/cluster/rollout/gate"
	"github.com/segue-cluster/segue/node/internal/core/paired"
	"github.com/segue-cluster/segue/node/internal/release/routestats"
)

// A website has one node of each release, with the real counters around a real mux.
type website struct {
	builds   [2]build
	nodes    [2]Evaluator
	handlers [2]http.Handler
	percent  int // of the clients that the new release serves

	// These describe the present request.
	client    int
	secondTry bool
}

func newWebsite(d dice, next build) *website {
	s := &website{builds: [2]build{build{}.complete(), next.complete()}}
	catchAll, refusal := d.chance(0.5), http.StatusUnauthorized

	if d.chance(0.5) {
		refusal = http.StatusFound
	}

	for i := range s.nodes {
		s.nodes[i].Counters = func() map[string]*paired.Counter { return map[string]*paired.Counter{} }
		s.nodes[i].Routes = &routestats.Stats{
			ClientOf: func(*http.Request) uint64 { return uint64(s.client) }, IsSecondTry: func(*http.Request) bool { return s.secondTry },
		}
		s.handlers[i] = s.nodes[i].Routes.Wrap(s.builds[i].handler(catchAll, refusal))
	}

	return s
}

func (s *website) releaseOf(client int) int {
	if client < s.percent {
		return 1
	}

	return 0
}

func (s *website) send(client int, method, path, query string) (status int) {
	try := func(release int, second bool) int {
		s.client, s.secondTry = client, second
		w := &httptest.ResponseRecorder{Code: http.StatusOK}
		s.handlers[release].ServeHTTP(w, &http.Request{Method: method, URL: &url.URL{Path: path, RawQuery: query}})

		return w.Code
	}

	status = try(s.releaseOf(client), false)
	if status == http.StatusNotFound && method == http.MethodGet && s.percent > 0 {
		status = min(status, try(1-s.releaseOf(client), true))
	}

	return status
}

// deploy runs a rollout under the errors gate. It returns why that failed, or "", and when the rollout ended.
func (s *website) deploy(ctx context.Context, a *audience) (why string, second int) {
	a.send, a.on = s.send, func(client int) *build { return &s.builds[s.releaseOf(client)] }
	ro := &ownership.Rollout{
		From: "old", To: "new", Gates: []string{"errors"},
		Phase: ownership.Gating, Stages: rollout.DefaultStages(), StageTime: 1000 * stageSeconds, Bake: 1000 * stageSeconds,
	}
	members := []member{
		{Node: segue.NodeID{0}, Inc: 1, Release: ro.From, owner: true},
		{Node: segue.NodeID{1}, Inc: 2, Release: ro.To},
	}

	e := newEvaluation(ro, nil)
	e.pairing = newPairing(1, func(ctx context.Context, node segue.NodeID, q *RunsRequest) (*RunsResponse, error) {
		return s.nodes[node[0]].ServeRuns(ctx, q)
	})

	for a.now < 0 {
		a.step()
	}

	for ; a.now < 2*rolloutEnd; a.step() {
		e.pairing.sample(ctx, ro, members, time.Duration(a.now-ro.Stage*stageSeconds)*time.Second)
		s.nodes[1].Routes.Replace(e.pairing.comparison.Served(), e.pairing.files)

		switch j := e.evaluate(ctx, ro, &gate.Observation{}, ""); {
		case j.Verdict == gate.Fail:
			return j.Why, a.now
		case a.now >= rolloutEnd && !j.Holds:
			return "", a.now
		}

		ro.Stage = min(a.now/stageSeconds, len(ro.Stages)-1)
		s.percent = int(ro.Stages[ro.Stage])

		if s.percent == 100 {
			ro.Phase, members[0].owner = ownership.Baking, false
		}
	}

	panic("the gates hold the bake for ever")
}

// TestRatesOfWebsites measures the rates for websites that docs/internals/gates.md publishes.
func TestRatesOfWebsites(t *testing.T) {
	t.Parallel()

	for _, tt := range []struct {
		name        string
		next        build
		divisor     int     // of the number of rollouts
		least, most float64 // share that is rolled back
	}{
		{"identical", build{}, 1, 0, 0.005},
		{"new hashes and a renamed route", build{hash: "5d41402a", form: "/v2/orders"}, 1, 0, 0.005},
		{"every login is refused", build{refusesLogins: true}, 10, 0.7, 1},
		{"every session is redirected", build{redirectsAll: true}, 10, 0.9, 1},
		{"every stream is refused", build{refusesStreams: true}, 10, 0.9, 1},
		{"items are empty", build{emptyItems: true}, 10, 0.9, 1},
		{"pages name missing scripts", build{hash: "5d41402a", servedHash: "7d793037"}, 10, 0.7, 1},
		{"unchanged scripts are missing", build{servedHash: "5d41402a"}, 10, 0.5, 1},
		{"one of three files is missing", build{lacksLogo: true}, 10, 0.4, 1},
		{"a rare route is lost", build{servedForm: "/order"}, 10, 0.7, 1},
		{"a rare route refuses 30%", build{refusesSome: true}, 10, 0.3, 1},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()

			var times []int

			n, extended := max(*rollouts/tt.divisor, 1), 0

			for seed := *firstSeed; seed < *firstSeed+uint64(n); seed++ {
				a := newAudience(seed)

				why, second := newWebsite(a.dice, tt.next).deploy(t.Context(), a)
				if why != "" {
					times = append(times, second)
				} else if second > rolloutEnd {
					extended++
				}

				if good := tt.most < 1; good == (why != "") {
					t.Logf("seed %d (%v): wrong verdict after %d s: %q", seed, a, second, why)
				}
			}

			t.Logf("%d completed after a longer bake", extended)
			checkRate(t, times, n, tt.least, tt.most)
		})
	}
}
