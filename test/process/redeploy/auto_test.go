//go:build e2e

package redeploy_test

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"time"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/testkit/fleet"
	"github.com/segue-cluster/segue/internal/testkit/fleet/fleettest"
)

// Nodes with automatic rollouts and hooks replace nodes of the previous release, whose leader is set to
// neither. Afterwards those nodes can still rejoin.
func TestAutomaticRolloutFromReleasedNodes(t *testing.T) {
	t.Parallel()

	var refused atomic.Bool

	hook := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		if !refused.Swap(true) {
			w.WriteHeader(http.StatusForbidden)
		}
	}))
	defer hook.Close()

	old, next := previous.program(t, "1.0.0"), current.program(t, "1.0.1")
	d := deploy(t, old)
	ds := openCampaigns(d, 200, "USD")

	d.flags = []string{
		"--auto-rollout", "--rollout-stages", "10,100", "--rollout-stage-time", "2s", "--rollout-bake", "1s", "--rollout-gates", "errors",
		"--hook-before-move", hook.URL, "--hook-after-finalize", hook.URL,
	}

	// The service is idle and the first hook fails. The retry goes to the new node.
	canary := d.allocate(1)
	retried := make(chan error, 1)

	go func() {
		poller := fleet.Poller{Timeout: fleettest.Timeout, Interval: 100 * time.Millisecond}
		retried <- poller.Until(t.Context(), "the retry is accepted", func(ctx context.Context) error {
			_, err := canary[0].Admin.RetryRollout(ctx, 1)

			return err
		})
	}()

	d.start(next, canary)
	fleettest.Must(t, <-retried)

	stop := ds.write()
	defer stop()

	for range replicas - 1 {
		d.stop(1)
		d.start(next, d.allocate(1))
	}

	d.stop(1)

	fleettest.Eventually(t, "both rollouts have ended", func() error {
		list, err := d.pods()[0].Admin.Rollouts(t.Context())
		if err != nil {
			return err
		}

		if len(list) != 2 || list[1].Phase != admin.RolledBack || list[1].Ledger.Shards > 0 || list[0].Phase != admin.Completed ||
			len(list[0].Ledger.Hooks) != 2 || list[0].Ledger.Hooks[1].State != admin.HookSucceeded {
			return fmt.Errorf("got %+v, want a rollback without moves, then a completed rollout with both hooks", list)
		}

		return nil
	})

	d.flags = nil
	d.replace(old, replicas, ds.awaitDollars)
	stop()
	ds.audit()
}
