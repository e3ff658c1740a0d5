//go:build scenarios

package rollout_test

import (
	"net/http"
	"slices"
	"testing"
	"time"

	"github.com/segue-cluster/segue/internal/testkit/fleet/fleettest"
	"github.com/segue-cluster/segue/internal/testkit/testcluster"
)

func (s *site) asset(n *testcluster.Node, name string, client int) (status int, release string) {
	s.t.Helper()

	resp, err := n.Request(s.t.Context(), http.MethodGet, target(n, "/assets/"+name+".js"), "", "X-Forwarded-For", addressOf(client))
	fleettest.Must(s.t, err)

	return resp.Status, resp.Body[:min(len(resp.Body), len(oldRelease))]
}

// expectAssets checks which releases' assets every client finds through every node.
func (s *site) expectAssets(when string, found ...string) {
	s.t.Helper()

	for _, n := range s.Nodes() {
		for client := range clients / 5 {
			for _, name := range []string{oldRelease, newRelease, "missing"} {
				wantStatus, want := http.StatusOK, name
				if !slices.Contains(found, name) {
					wantStatus, want = http.StatusNotFound, s.get(n, "/", client) // the 404 of the client's own release
				}

				if status, got := s.asset(n, name, client); status != wantStatus || got != want {
					s.t.Fatalf("%s, client %d gets %d from %s for %s at %s, want %d from %s", when, client, status, got, name, n.Name(), wantStatus, want)
				}
			}
		}
	}
}

func TestAssetsOfBothReleasesLoadDuringARollout(t *testing.T) {
	t.Parallel()

	simulate(t, func(s *site) {
		s.start(newRelease)
		s.rollOut(50, 100)
		s.expectAssets("at 50%", oldRelease, newRelease)

		s.resume()
		s.expectAssets("in the bake", oldRelease, newRelease)

		s.abort()
		s.expectAssets("after a rollback", oldRelease)
	})
}

// Each release answers within the server's timeout, but both together do not.
func TestSecondTryDoesNotUseUpTheWriteTimeout(t *testing.T) {
	t.Parallel()

	search := route("GET /search.js", func(w http.ResponseWriter, r *http.Request) {
		time.Sleep(1500 * time.Millisecond)
		http.NotFound(w, r)
	})

	simulate(t, func(s *site) {
		s.start(newRelease, search)
		s.rollOut(50, 100)

		for client := range clients / 10 {
			resp, err := s.old[0].Request(s.t.Context(), http.MethodGet, target(s.old[0], "/search.js"), "", "X-Forwarded-For", addressOf(client))
			if err != nil || resp.Status != http.StatusNotFound {
				s.t.Fatalf("client %d got %+v, %v, want status 404", client, resp, err)
			}
		}
	}, search)
}
