//go:build e2e

package redeploy_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"testing"
	"time"

	"github.com/segue-cluster/segue/internal/testkit/fleet"
	"github.com/segue-cluster/segue/internal/testkit/fleet/fleettest"
)

// Times keep their zones in checkpoints, and in the handoffs, calls and replies between the two versions.
func TestReleasedNodesReadZonedTimes(t *testing.T) {
	t.Parallel()

	const at = "2026-03-06T21:00:00-05:00"

	old, next := previous.path(t, "zones"), current.path(t, "zones")
	d := deploy(t, next, "--checkpoint")

	client := &http.Client{Timeout: fleettest.Timeout}

	call := func(message string) {
		for _, p := range d.pods() {
			for key := range 20 {
				count, body := max(1, 50_000*(1-key)), "{}" // one state travels in chunks
				if message == "write" {
					body = fmt.Sprintf(`{"At":%q,"Count":%d}`, at, count)
				}

				var got struct {
					First time.Time `json:"first"`
					Last  time.Time `json:"last"`
					Count int       `json:"count"`
				}

				url := fmt.Sprintf("http://%s/v1/call/diary/%d/%s", p.Addrs.Gateway, key, message)

				r, err := fleet.Post(t.Context(), client, url, body, "Content-Type", "application/json")
				if err == nil {
					err = json.Unmarshal(r.Body, &got)
				}

				for _, x := range []time.Time{got.First, got.Last} {
					if s := x.Format(time.RFC3339); err != nil || got.Count != count || s != at {
						t.Fatalf("%s of diary %d = %v, %v, want %d entries at %s", message, key, got, err, count, at)
					}
				}
			}
		}
	}

	call("write")
	d.start(next, d.stop(replicas))
	call("read")
	d.replace(old, 1, func() { call("read"); call("write") })
	call("read")
}
