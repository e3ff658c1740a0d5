//go:build scenarios

package rollout_test

import (
	"net/http"
	"testing"
	"time"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/testkit/fleet/fleettest"
	"github.com/segue-cluster/segue/node"
)

// A service may report readiness on its own port, and a new node is unready for the whole of an automatic rollout.
func TestUnreadinessFailsNoGate(t *testing.T) {
	simulate(t, func(s *site) {
		next := s.start(newRelease, func(_ *node.Config, server *http.Server) {
			server.Handler.(*http.ServeMux).HandleFunc("/readyz", func(w http.ResponseWriter, _ *http.Request) {
				w.WriteHeader(http.StatusServiceUnavailable)
			})
		})

		s.settle(s.old[0].Admin().StartRollout(s.t.Context(),
			admin.StartRequest{To: newRelease, Gates: []string{"errors"}, StageMS: time.Hour.Milliseconds()}))

		for range 20 {
			_, err := next.Request(s.t.Context(), http.MethodGet, target(next, "/readyz"), "")
			fleettest.Must(s.t, err)
			s.Advance(time.Second)
		}

		if ro, err := s.old[0].Admin().Rollout(s.t.Context(), 1); err != nil || ro.Phase != admin.Gating {
			s.t.Errorf("the rollout is %s: %s (%v)", ro.Phase, ro.Message, err)
		}
	})
}

func TestPathThatEitherReleaseListsStaysLocal(t *testing.T) {
	t.Parallel()

	lists := func(path string) change {
		return func(cfg *node.Config, _ *http.Server) { cfg.Rollout.LocalPaths = []string{path} }
	}

	simulate(t, func(s *site) {
		next := s.start(newRelease, lists("/new/"))
		s.rollOut(50, 100)

		for client := range clients {
			for _, path := range []string{"/old", "/new/ready"} {
				if old, current := s.get(s.old[0], path, client), s.get(next, path, client); old != oldRelease || current != newRelease {
					s.t.Fatalf("%s is served by %s on the old node, and by %s on the new one", path, old, current)
				}
			}
		}
	}, lists("/old"))
}
