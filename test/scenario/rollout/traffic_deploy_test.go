//go:build scenarios

package rollout_test

import (
	"io"
	"net/http"
	"strings"
	"time"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/testkit/fleet/fleettest"
	"github.com/segue-cluster/segue/node"
)

const stageTime = 15 * time.Second

func automatic(cfg *node.Config, _ *http.Server) {
	cfg.AutoRollout = true
	cfg.Rollout.StageTime, cfg.Rollout.Bake = stageTime, stageTime
}

// only replaces all routes of a node.
func only(routes map[string]http.HandlerFunc) change {
	return func(_ *node.Config, server *http.Server) {
		mux := http.NewServeMux()
		for pattern, h := range routes {
			mux.Handle(pattern, h)
		}

		server.Handler = mux
	}
}

func answers(status int, body string) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(status)
		io.WriteString(w, body)
	}
}

// ask sends a request such as "GET /" through one of the old nodes, and returns the body of any response.
func (s *site) ask(client int, request string) string {
	n := s.old[client%len(s.old)]
	method, path, _ := strings.Cut(request, " ")

	resp, err := n.Request(s.t.Context(), method, target(n, path), "", "X-Forwarded-For", addressOf(client))
	fleettest.Must(s.t, err)

	return resp.Body
}

// A visitor sends the requests of one client after the other.
type visitor struct {
	pause time.Duration
	visit func(client int)
	next  int
}

func (v *visitor) once() {
	v.visit(v.next % clients)
	v.next++
}

// deploy gives the old release a history of 40 visits, and launches three nodes of a release that rolls itself out.
func (s *site) deploy(v *visitor, changes ...change) {
	for range 40 {
		v.once()
	}

	for range s.old {
		s.launch(newRelease, append([]change{automatic}, changes...)...)
	}
}

// visitUntil continues the visits until a condition holds for the latest rollout, or for five minutes.
func (s *site) visitUntil(v *visitor, done func(*admin.Rollout) bool) (ro admin.Rollout) {
	for began := time.Now(); time.Since(began) < 5*time.Minute && !done(&ro); {
		for round := time.Now(); time.Since(round) < time.Second; s.Advance(v.pause) {
			v.once()
		}

		if all, err := s.old[0].Admin().Rollouts(s.t.Context()); err == nil && len(all) > 0 {
			ro = all[0]
		}
	}

	return ro
}

func ended(ro *admin.Rollout) bool { return ro.Phase.Ended() }

// expectVerdict requires a rollback whose message has a text, or a completed rollout for "".
func (s *site) expectVerdict(ro admin.Rollout, why string) {
	s.t.Helper()

	if !ro.Phase.Ended() || (ro.Phase == admin.Completed) != (why == "") || !strings.Contains(ro.Message, why) {
		s.t.Fatalf("rollout %d is %s (%s), want the reason %q; the gates say %+v of %+v", ro.Revision, ro.Phase, ro.Message, why, ro.Opinions, ro.Measurements)
	}
}
