//go:build scenarios

package rollout_test

import (
	"context"
	"fmt"
	"net/http"
	"testing"
	"time"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/testkit/fleet/fleettest"
	"github.com/segue-cluster/segue/node"
)

// A rollback parks the processes of a new kind. The release that brings the kind back gets their shards only by its rollout.
func TestParkedProcessesWaitForTheRollout(t *testing.T) {
	t.Parallel()

	withKind := func(cfg *node.Config, _ *http.Server) {
		cfg.Kinds = append(cfg.Kinds, node.NewKind(tallies, addTally.On(func(_ *node.Turn, c *counter, m counter) (counter, error) {
			c.N += m.N

			return *c, nil
		})))
	}
	slowHook := func(cfg *node.Config, _ *http.Server) {
		cfg.RolloutHooks.BeforeMove.Func = func(context.Context, admin.HookCall) error {
			time.Sleep(10 * time.Second) // in simulated time; it delays the rollout beyond the first check

			return nil
		}
	}

	// The owners learn with their next lease that a node is unready, so the time of its start matters.
	for delay := time.Duration(0); delay < time.Second; delay += 250 * time.Millisecond {
		t.Run(delay.String(), func(t *testing.T) {
			t.Parallel()

			simulate(t, func(s *site) {
				ctx, rejected := s.t.Context(), s.start(newRelease, withKind)
				s.rollOut(100)

				for key := range 20 {
					_, err := addTally.Call(ctx, rejected.Node, fmt.Sprint(key), counter{1})
					fleettest.Must(t, err)
				}

				s.abort()
				s.MustStop(rejected)
				s.Advance(settleTime + delay)

				next := s.launch(thirdRelease, withKind, automatic, slowHook)
				s.Advance(5 * time.Second)

				status, err := s.old[0].Admin().Status(ctx)
				fleettest.Must(t, err)

				if r := status.Releases[len(status.Releases)-1]; r.Release != thirdRelease || r.Shards > 0 {
					t.Errorf("before its rollout, release %s has %d shards, want %s with none", r.Release, r.Shards, thirdRelease)
				}

				s.Advance(2 * time.Minute)

				if c, err := addTally.Call(ctx, next.Node, "0", counter{1}); c.N != 2 {
					t.Errorf("after the rollout, a parked process answers %d, %v, want 2", c.N, err)
				}
			})
		})
	}
}
