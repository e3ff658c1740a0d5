//go:build scenarios

package rollout_test

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/testkit/fleet/fleettest"
	"github.com/segue-cluster/segue/node"
)

func TestFirstNodeWithBrokenRoutesDoesNotTurnReady(t *testing.T) {
	withAndWithout(t, func(t *testing.T, differ bool) {
		t.Helper()

		old, next := &build{}, &build{star: differ}

		simulate(t, func(s *site) {
			v := &visitor{pause: 50 * time.Millisecond, visit: func(client int) {
				s.ask(client, "GET /")
				_ = s.work(s.t.Context(), fmt.Sprint(client))
			}}
			for range 200 {
				v.once()
			}

			n := s.launch(newRelease, automatic, next.change, only(map[string]http.HandlerFunc{"/": answers(http.StatusInternalServerError, "")}))
			ro := s.visitUntil(v, func(ro *admin.Rollout) bool { return ended(ro) || n.Ready(s.t.Context()) == nil })

			if n.Ready(s.t.Context()) == nil {
				t.Errorf("the node is ready at stage %d of shards %v and clients %v, so an old node may stop", ro.Stage, ro.Stages, ro.ClientStages)
			}
		}, old.change)
	})
}

// untilFixed deploys a release with the default stage time, and requires that it soon has all shards and clients.
func (s *site) untilFixed(v *visitor, changes ...change) {
	s.t.Helper()
	s.deploy(v, append(changes, func(cfg *node.Config, _ *http.Server) { cfg.Rollout.StageTime = node.DefaultRolloutStageTime })...)

	began := time.Now()
	ro := s.visitUntil(v, func(ro *admin.Rollout) bool { return ended(ro) || ro.Phase == admin.Baking })

	if took := time.Since(began); ro.Phase != admin.Baking || took > node.DefaultRolloutStageTime/2 {
		s.t.Errorf("the fix is %s after %v", ro.Phase, took)
	} else {
		s.t.Logf("the fix took %v", took)
	}
}

func TestFixOfTheRoutesDoesNotWait(t *testing.T) {
	withAndWithout(t, func(t *testing.T, differ bool) {
		t.Helper()

		old, next := &build{}, &build{label: differ}

		simulate(t, func(s *site) {
			s.untilFixed(&visitor{pause: 20 * time.Millisecond, visit: func(client int) {
				s.ask(client, "GET /")
				_ = s.work(s.t.Context(), fmt.Sprint(client))
			}}, next.change)
		}, old.change, only(map[string]http.HandlerFunc{"/": answers(http.StatusInternalServerError, "")}))
	})
}

func TestFixOfTheHandlersDoesNotWait(t *testing.T) {
	withAndWithout(t, func(t *testing.T, differ bool) {
		t.Helper()

		old, next := &build{star: differ, work: func(*node.Turn, *node.Node) error { return errors.New("no such column") }}, &build{}

		simulate(t, func(s *site) {
			s.untilFixed(&visitor{pause: 20 * time.Millisecond, visit: func(client int) {
				s.ask(client, "GET /")
				_ = s.work(s.t.Context(), fmt.Sprint(client))
			}}, next.change)
		}, old.change)
	})
}

func TestRequiredDataHoldsBackTheLastShards(t *testing.T) {
	withAndWithout(t, func(t *testing.T, differ bool) {
		t.Helper()

		old, next := &build{}, &build{star: differ}

		simulate(t, func(s *site) {
			s.deploy(&visitor{visit: func(int) {}}, next.change, func(cfg *node.Config, _ *http.Server) { cfg.Rollout.RequireData = true })
			s.Advance(2 * time.Minute)

			if ro := s.latest(); ro.Share.At > 8 {
				t.Errorf("%d of 16 shards have moved without data", ro.Share.At)
			}
		}, old.change)
	})
}

func TestHealthChecksDoNotLetTheLastShardsMove(t *testing.T) {
	t.Parallel()

	old, next := &build{}, &build{star: true}
	health := route("/healthz", answers(http.StatusOK, "ok"))

	simulate(t, func(s *site) {
		v := &visitor{pause: time.Second, visit: func(client int) {
			n := s.old[client%len(s.old)]
			_, err := n.Request(s.t.Context(), http.MethodGet, target(n, "/healthz"), "", "User-Agent", "kube-probe/1.30")
			fleettest.Must(t, err)
		}}
		s.deploy(v, next.change, health, func(cfg *node.Config, _ *http.Server) { cfg.Rollout.RequireData = true })

		began := time.Now()
		if ro := s.visitUntil(v, func(*admin.Rollout) bool { return time.Since(began) > 2*time.Minute }); ro.Share.At > 8 {
			t.Errorf("%d of 16 shards have moved without data", ro.Share.At)
		}
	}, old.change, health)
}

func TestRequestsToRoutesAreTheRequiredData(t *testing.T) {
	withAndWithout(t, func(t *testing.T, differ bool) {
		t.Helper()

		old, next := &build{}, &build{star: differ}

		simulate(t, func(s *site) {
			v := &visitor{pause: 100 * time.Millisecond, visit: func(client int) { s.ask(client, "GET /") }}
			s.deploy(v, next.change, func(cfg *node.Config, _ *http.Server) { cfg.Rollout.RequireData = true })

			if ro := s.visitUntil(v, ended); ro.Phase != admin.Completed {
				t.Errorf("the rollout is %s in stage %d, want it completed", ro.Phase, ro.Stage)
			}
		}, old.change)
	})
}

func TestSlowTailOfACallingHandlerIsRolledBack(t *testing.T) {
	t.Parallel()

	for name, calls := range map[string]bool{"alone": false, "calling": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()

			var turns atomic.Int64

			job := func(slow bool) func(*node.Turn, *node.Node) error {
				return func(t *node.Turn, n *node.Node) (err error) {
					if calls {
						_, err = star.Call(t.Context(), n, t.Address().Key+"+", struct{}{})
					}

					if slow && turns.Add(1)%16 == 0 {
						time.Sleep(time.Second) // the slow tail, in simulated time
					}

					return err
				}
			}
			old := &build{star: true, work: job(false)}

			simulate(t, func(s *site) {
				old.self.Store(s.old[0].Node)
				s.join(&build{star: true, work: job(true)})

				stop := keepCalling(s.t.Context(), s.work)
				defer stop()

				s.Advance(20 * time.Second)
				s.begin(30*time.Second, "latency")
				s.Advance(2 * time.Minute)

				if ro := s.latest(); ro.Phase != admin.RolledBack {
					t.Errorf("the rollout is %s: %+v", ro.Phase, ro.Opinions)
				}
			}, old.change)
		})
	}
}

// A prometheus answers a query with 1 once it has counted something, and until then with an empty result.
type prometheus struct{ counted atomic.Int64 }

func (p *prometheus) RoundTrip(*http.Request) (*http.Response, error) {
	result := ""
	if p.counted.Load() > 0 {
		result = `{"metric":{},"value":[1,"1"]}`
	}

	body := `{"status":"success","data":{"resultType":"vector","result":[` + result + `]}}`

	return &http.Response{StatusCode: http.StatusOK, Header: http.Header{}, Body: io.NopCloser(strings.NewReader(body))}, nil
}

// The gate on turns is that of docs/guides/gates.md.
func TestURLGateGetsDataInTheFirstStage(t *testing.T) { //nolint:paralleltest // it replaces the default transport
	defer func(former http.RoundTripper) { http.DefaultTransport = former }(http.DefaultTransport)

	for _, c := range []struct {
		name                   string
		onTurns, removes, adds bool
	}{
		{name: "turns", onTurns: true},
		{name: "turns after a removal", onTurns: true, removes: true},
		{name: "requests"},
		{name: "requests after an addition", adds: true},
	} {
		t.Run(c.name, func(t *testing.T) {
			p := &prometheus{}
			http.DefaultTransport = p

			count := func(counts bool) {
				if counts {
					p.counted.Add(1)
				}
			}
			old, next := &build{star: c.removes}, &build{star: c.adds, work: func(*node.Turn, *node.Node) error {
				count(c.onTurns)

				return nil
			}}

			simulate(t, func(s *site) {
				v := &visitor{pause: 200 * time.Millisecond, visit: func(client int) {
					s.ask(client, "GET /page")
					_ = s.work(s.t.Context(), fmt.Sprint(client))
				}}

				s.deploy(v, next.change, route("/page", func(http.ResponseWriter, *http.Request) { count(!c.onTurns) }),
					func(cfg *node.Config, _ *http.Server) {
						cfg.Rollout.Gates = []string{"http://127.0.0.1:9090/api/v1/query?query=q"}
					})

				if ro := s.visitUntil(v, ended); ro.Phase != admin.Completed {
					t.Errorf("after five minutes, the rollout is %s in stage %d: %+v", ro.Phase, ro.Stage, ro.Opinions)
				}
			}, old.change)
		})
	}
}

func TestManualRolloutOfAServiceWithFewTurnsDoesNotPause(t *testing.T) {
	withAndWithout(t, func(t *testing.T, differ bool) {
		t.Helper()

		old := &build{}

		simulate(t, func(s *site) {
			v := &visitor{pause: 20 * time.Millisecond, visit: func(client int) { s.ask(client, "GET /") }}

			s.join(&build{star: differ})
			s.begin(30*time.Second, "errors")

			ro := s.visitUntil(v, func(ro *admin.Rollout) bool { return ro.Phase == admin.Paused || ro.Phase == admin.Baking })
			if ro.Phase != admin.Baking {
				t.Errorf("the rollout is %s in stage %d: %s", ro.Phase, ro.Stage, ro.Message)
			}
		}, old.change)
	})
}
