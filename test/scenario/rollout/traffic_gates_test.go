//go:build scenarios

package rollout_test

import (
	"fmt"
	"io"
	"net/http"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/testkit/fleet/fleettest"
	"github.com/segue-cluster/segue/node"
)

// judge sends requests before and during a stage under the gates, and returns the rollout.
func (s *site) judge(percent int, requests func()) admin.Rollout {
	s.t.Helper()

	repeat := func(d time.Duration) {
		for began := time.Now(); time.Since(began) < d; s.Advance(time.Second) {
			requests()
		}
	}

	repeat(20 * time.Second)
	s.settle(s.old[0].Admin().StartRollout(s.t.Context(), admin.StartRequest{
		To: newRelease, Stages: []int{percent, 100}, Gates: []string{"errors", "latency"}, StageMS: time.Hour.Milliseconds(),
	}))
	repeat(40 * time.Second)

	ro, err := s.old[0].Admin().Rollout(s.t.Context(), 1)
	fleettest.Must(s.t, err)

	return ro
}

func (s *site) statsOf(ro *admin.Rollout, pattern string) admin.RouteComparison {
	s.t.Helper()

	for _, r := range ro.Measurements.Routes {
		if r.Pattern == pattern {
			return r
		}
	}

	s.t.Fatalf("the gates have not seen %s: %+v", pattern, ro)

	return admin.RouteComparison{}
}

// The second tries bring every client's missing items to the new release, which has only a tenth of the clients.
func TestSecondTriesFailNoIdenticalRelease(t *testing.T) {
	t.Parallel()

	turn := 0
	items := route("GET /items/{id}", func(w http.ResponseWriter, r *http.Request) {
		if r.FormValue("deleted") == "true" {
			http.NotFound(w, r)
		}
	})

	simulate(t, func(s *site) {
		s.start(newRelease, items)

		ro := s.judge(10, func() {
			turn++

			for client := range clients {
				path := fmt.Sprint("/items/1?deleted=", (client+turn)%4 == 0)
				_, err := s.old[0].Request(s.t.Context(), http.MethodGet, target(s.old[0], path), "", "X-Forwarded-For", addressOf(client))
				fleettest.Must(s.t, err)
			}
		})

		if seen := s.statsOf(&ro, "GET /items/{id}").New; ro.Phase != admin.Gating || seen.Rejected == 0 || 3*seen.Rejected > seen.Requests {
			s.t.Errorf("the rollout is %s (%s) with %+v, want a quarter of the requests rejected", ro.Phase, ro.Message, seen)
		}
	}, items)
}

func TestSecondTryDoesNotHideA404FromTheGates(t *testing.T) {
	t.Parallel()

	simulate(t, func(s *site) {
		s.start(newRelease, route("GET /items/{id}", http.NotFound), func(cfg *node.Config, _ *http.Server) {
			cfg.Rollout.AssetPaths = []string{"/items/"}
		})

		ro := s.judge(50, func() {
			for client := range clients / 2 {
				s.get(s.old[0], "/items/1", client) // which requires status 200
			}
		})

		if ro.Phase != admin.RolledBack || !strings.Contains(ro.Message, "/items/{id}") {
			s.t.Errorf("the rollout is %s: %s", ro.Phase, ro.Message)
		}
	}, route("GET /items/{id}", func(http.ResponseWriter, *http.Request) {}))
}

// The simulated link to the new node carries only 64 KiB in each 10 ms.
func TestTimeOnTheLinkIsNotTheReleases(t *testing.T) {
	t.Parallel()

	upload := func(work time.Duration) change {
		return route("POST /upload", func(_ http.ResponseWriter, r *http.Request) {
			io.Copy(io.Discard, r.Body)
			time.Sleep(work)
		})
	}

	body := strings.Repeat("x", 200_000)

	for milliseconds, want := range map[int]admin.Phase{1: admin.Gating, 30: admin.RolledBack} {
		work := time.Duration(milliseconds) * time.Millisecond

		simulate(t, func(s *site) {
			next := s.start(newRelease, upload(work))
			s.Network().Delay(func(from, to netip.Addr) time.Duration {
				if distant := netip.MustParseAddrPort(next.Addr()).Addr(); from == distant || to == distant {
					return 10 * time.Millisecond
				}

				return 0
			})

			ro := s.judge(50, func() {
				for client := range 10 {
					_, err := s.old[0].Request(s.t.Context(), http.MethodPost, target(s.old[0], "/upload"), body, "X-Forwarded-For", addressOf(client))
					fleettest.Must(s.t, err)
				}
			})

			if ro.Phase != want || (want == admin.Gating && s.statsOf(&ro, "POST /upload").New.Requests < 50) {
				s.t.Errorf("with a handler of %v, the rollout is %s, want %s: %s", work, ro.Phase, want, ro.Message)
			}
		}, upload(time.Millisecond))
	}
}

// RPC methods and probes are entry points of their own, and programs written for Segue 0.5.0 still find them under their routes.
func TestRoutesIncludeTheirRPCsAndProbes(t *testing.T) {
	t.Parallel()

	const pattern = "/shop.Cart/"

	service := route(pattern, func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		io.WriteString(w, "{}")
	})

	simulate(t, func(s *site) {
		s.start(newRelease, service)

		ro := s.judge(50, func() {
			for client := range clients {
				_, err := s.old[0].Request(s.t.Context(), http.MethodPost, target(s.old[0], fmt.Sprint(pattern, "Method", client%2)), "{}",
					"X-Forwarded-For", addressOf(client), "Connect-Protocol-Version", "1")
				fleettest.Must(s.t, err)
			}

			_, err := s.old[0].Request(s.t.Context(), http.MethodGet, target(s.old[0], pattern), "", "User-Agent", "kube-probe/1.33")
			fleettest.Must(s.t, err)
		})

		var parts, former, next uint64

		for _, e := range ro.Measurements.EntryPoints {
			if strings.Contains(e.Name, pattern) {
				parts++
				former += e.Old.Requests
				next += e.New.Requests
			}
		}

		if got := s.statsOf(&ro, pattern); parts != 3 || next == 0 || got.Old.Requests != former || got.New.Requests != next {
			s.t.Errorf("the route is %+v, want the sum of two methods and a probe: %+v", got, ro.Measurements.EntryPoints)
		}
	}, service)
}
