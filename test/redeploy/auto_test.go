//go:build e2e

package redeploy_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"time"

	"github.com/segue-cluster/segue/admin"
)

// The first release with automatic rollouts replaces nodes of the released Segue, whose leader
// knows neither them nor hooks. Afterwards those nodes can still rejoin.
func TestAutomaticRolloutFromReleasedNodes(t *testing.T) {
	t.Parallel()

	var refused atomic.Bool

	hook := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		if !refused.Swap(true) {
			w.WriteHeader(http.StatusForbidden)
		}
	}))
	defer hook.Close()

	old, next := oldest.program(t, "1.0.0"), current.program(t, "1.0.1")
	d := deploy(t, old)
	ds := openCampaigns(d, 200, "USD")

	d.flags = []string{
		"--auto-rollout", "--rollout-stages", "10,100", "--rollout-stage-time", "2s", "--rollout-bake", "1s", "--rollout-gates", "errors",
		"--hook-before-move", hook.URL, "--hook-after-finalize", hook.URL,
	}

	// The service is idle and the first hook fails. The retry goes to the new node.
	canary := d.allocate(1)
	retried := make(chan struct{})

	go func() {
		defer close(retried)

		for t.Context().Err() == nil {
			if request(t.Context(), http.MethodPost, "http://"+canary[0].admin+"/v1/rollouts/1/retry", "", "", nil) == nil {
				return
			}

			time.Sleep(100 * time.Millisecond)
		}
	}()

	d.start(next, canary)
	<-retried

	stop := ds.write()
	defer stop()

	for range replicas - 1 {
		d.stop(1)
		d.start(next, d.allocate(1))
	}

	d.stop(1)

	eventually(t, "the ledger", func() error {
		var list []admin.Rollout
		if err := request(t.Context(), http.MethodGet, "http://"+d.pods()[0].admin+"/v1/rollouts", "", "", &list); err != nil {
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
