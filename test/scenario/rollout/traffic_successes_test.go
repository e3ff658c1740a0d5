//go:build scenarios

package rollout_test

import (
	"fmt"
	"maps"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/testkit/fleet/fleettest"
	"github.com/segue-cluster/segue/node"
)

type handlers = map[string]http.HandlerFunc

// shop returns a website whose page lists the requests that it causes. A nil handler removes a route.
func shop(changed handlers) change {
	routes := handlers{
		"GET /{$}": page("7d793037", "/carts/1"), "GET /assets/": script("7d793037"), "POST /carts/{id}": answers(http.StatusOK, "added"),
	}
	maps.Copy(routes, changed)
	maps.DeleteFunc(routes, func(_ string, h http.HandlerFunc) bool { return h == nil })

	return only(routes)
}

func page(hash, cart string) http.HandlerFunc {
	return answers(http.StatusOK, "GET /assets/app."+hash+".js,POST "+cart)
}

func script(hash string) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/assets/app."+hash+".js" {
			answers(http.StatusOK, "script")(w, r)
		} else {
			http.NotFound(w, r)
		}
	}
}

// shoppers act on a page ten visits after they have loaded it. A scanner asks for missing paths meanwhile.
func (s *site) shoppers() *visitor {
	pages := map[int]string{}

	return &visitor{pause: 200 * time.Millisecond, visit: func(client int) {
		pages[(client+10)%clients] = s.ask((client+10)%clients, "GET /")
		s.ask(clients, fmt.Sprint("GET /assets/", client, ".php"))

		for request := range strings.SplitSeq(pages[client], ",") {
			if request != "" {
				s.ask(client, request)
			}
		}
	}}
}

// guarded puts middleware before the mux that answers each POST with a status.
func guarded(status int) change {
	return func(_ *node.Config, server *http.Server) {
		mux := server.Handler
		server.Handler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.Method == http.MethodPost {
				w.WriteHeader(status)
			} else {
				mux.ServeHTTP(w, r)
			}
		})
	}
}

func TestWhatWorkedBeforeMustStillWork(t *testing.T) {
	t.Parallel()

	const cart = "POST /carts/{id}"

	added := answers(http.StatusOK, "added")

	for name, tt := range map[string]struct {
		changed handlers
		guard   int
		why     string
	}{
		"new hashes":           {changed: handlers{"GET /{$}": page("5d41402a", "/carts/1"), "GET /assets/": script("5d41402a")}},
		"a renamed route":      {changed: handlers{"GET /{$}": page("7d793037", "/v2/carts/1"), cart: nil, "POST /v2/carts/{id}": added}},
		"a renamed wildcard":   {changed: handlers{cart: nil, "POST /carts/{cart}": added}},
		"a wider route":        {changed: handlers{cart: nil, "/carts/": added}},
		"a wrong hash":         {changed: handlers{"GET /{$}": page("5d41402a", "/carts/1")}, why: "route GET /assets/ rejected"},
		"a lost script":        {changed: handlers{"GET /assets/": http.NotFound}, why: "route GET /assets/ lacked the file"},
		"a mistyped pattern":   {changed: handlers{cart: nil, "POST /cart/{id}": added}, why: cart + " was missing"},
		"a wrong method":       {changed: handlers{cart: nil, "PUT /carts/{id}": added}, why: cart + " was missing"},
		"renamed and refusing": {changed: handlers{cart: nil, "POST /carts/{cart}": answers(http.StatusBadRequest, "")}, why: cart + " rejected"},
		"an empty body":        {changed: handlers{cart: answers(http.StatusOK, "")}, why: cart + " had an empty response"},
		"middleware refuses":   {guard: http.StatusForbidden, why: cart + " rejected"},
		"middleware redirects": {guard: http.StatusSeeOther, why: cart + " redirected"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()

			simulate(t, func(s *site) {
				v, changes := s.shoppers(), []change{shop(tt.changed)}
				if tt.guard != 0 {
					changes = append(changes, guarded(tt.guard))
				}

				s.deploy(v, changes...)
				s.expectVerdict(s.visitUntil(v, ended), tt.why)
			}, shop(nil))
		})
	}
}

func login(status int) change { return only(handlers{"POST /login": answers(status, "text")}) }

func (s *site) logins(pause time.Duration) *visitor {
	return &visitor{pause: pause, visit: func(client int) { s.ask(client, "POST /login") }}
}

func TestFewRequestsAreEvidence(t *testing.T) {
	t.Parallel()

	for status, why := range map[int]string{http.StatusOK: "", http.StatusUnauthorized: "/login rejected", http.StatusBadGateway: "/login failed"} {
		simulate(t, func(s *site) {
			v := s.logins(12 * time.Second)
			s.deploy(v, login(status))
			s.expectVerdict(s.visitUntil(v, ended), why)
		}, login(http.StatusOK))
	}
}

func TestASingleCallerIsEvidence(t *testing.T) {
	t.Parallel()

	simulate(t, func(s *site) {
		v := &visitor{pause: time.Second, visit: func(int) { s.ask(1, "POST /login") }}
		s.deploy(v, login(http.StatusUnauthorized))
		s.expectVerdict(s.visitUntil(v, ended), "/login rejected")
	}, login(http.StatusOK))
}

func nobody() *visitor { return &visitor{pause: time.Second, visit: func(int) {}} }

func TestOneRefusalDelaysTheEndAndStaysVisible(t *testing.T) {
	t.Parallel()

	simulate(t, func(s *site) {
		s.deploy(s.logins(0), login(http.StatusUnauthorized))
		baking := s.visitUntil(nobody(), func(ro *admin.Rollout) bool { return ro.Phase == admin.Baking })
		s.Advance(2 * time.Second)
		s.ask(1, "POST /login")
		s.Advance(3 * time.Second)

		// The first node is the leader, and evaluates the gates.
		fleettest.Must(s.t, s.Stop(s.old[0]))
		s.old = s.old[1:]

		ro := s.visitUntil(nobody(), ended)
		s.expectVerdict(ro, "")

		if took := ro.Updated.Sub(baking.Updated); took < stageTime+2*time.Minute || !strings.Contains(ro.Opinions[0].Why, "rejected 1 of 1 request") {
			s.t.Errorf("after a bake of %v, the gates say %+v", took, ro.Opinions)
		}
	}, login(http.StatusOK))
}

func TestTheBakeOutlastsTheLossOfTheEvaluatingNode(t *testing.T) {
	t.Parallel()

	for status, why := range map[int]string{http.StatusOK: "", http.StatusUnauthorized: "/login rejected"} {
		simulate(t, func(s *site) {
			s.Advance(5 * time.Second) // until all vote
			s.deploy(s.logins(0), login(status))
			s.visitUntil(nobody(), func(ro *admin.Rollout) bool { return ro.Phase == admin.Baking })
			s.Advance(5 * time.Second)

			s.Partition(s.old[0])
			defer s.Heal()

			s.old = s.old[1:]
			s.expectVerdict(s.visitUntil(s.logins(200*time.Millisecond), ended), why)
		}, login(http.StatusOK), func(cfg *node.Config, _ *http.Server) { cfg.Voters, cfg.Mirrors = 3, 1 })
	}
}

func TestARolloutCanRequireData(t *testing.T) {
	t.Parallel()

	for _, resumed := range []bool{false, true} {
		simulate(t, func(s *site) {
			v := s.logins(time.Second)
			s.deploy(v, func(cfg *node.Config, _ *http.Server) { cfg.Rollout.RequireData = true })

			probes := &visitor{pause: time.Second, visit: func(int) {
				for _, n := range s.Nodes() {
					n.Request(s.t.Context(), http.MethodGet, target(n, "/healthz"), "")
				}
			}}

			ro := s.visitUntil(probes, func(ro *admin.Rollout) bool { return ro.Revision > 0 && time.Since(ro.Started) > 6*stageTime })
			if ro.Phase != admin.Gating || !strings.Contains(ro.Message, "segue rollout resume 1") {
				s.t.Fatalf("with probes alone, the rollout is %s: %s", ro.Phase, ro.Message)
			}

			if status, err := s.old[0].Admin().Status(s.t.Context()); err != nil || status.Rollout.Message != ro.Message {
				s.t.Errorf("the cluster's status has %+v, %v", status.Rollout, err)
			}

			if resumed {
				s.resume()

				v = nobody()
			}

			s.expectVerdict(s.visitUntil(v, ended), "")
		})
	}
}
