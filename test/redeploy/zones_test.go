//go:build e2e

package redeploy_test

import (
	"fmt"
	"testing"
	"time"
)

// The released Segue reads the same instants from a current node's handoffs, calls
// and replies, although it does not know zoned times.
func TestReleasedNodesReadZonedTimes(t *testing.T) {
	t.Parallel()

	const at = "2026-03-06T21:00:00-05:00"

	old, next := oldest(t).path(t, "zones"), current.path(t, "zones")
	d := deploy(t, next, "--checkpoint")

	call := func(message string, zoned bool) {
		for _, p := range d.pods() {
			for key := range 20 {
				count, body := max(1, 50_000*(1-key)), "{}" // one state travels in chunks
				if message == "write" {
					body = fmt.Sprintf(`{"At":%q,"Count":%d}`, at, count)
				}

				var got struct {
					First, Last time.Time
					Count       int
				}

				err := p.call(t.Context(), fmt.Sprintf("diary/%d/%s", key, message), "", body, &got)
				for _, x := range []time.Time{got.First, got.Last} {
					if s := x.Format(time.RFC3339); err != nil || got.Count != count || s != at && (zoned || s != "2026-03-07T02:00:00Z") {
						t.Fatalf("%s of diary %d = %v, %v, want %d entries at %s", message, key, got, err, count, at)
					}
				}
			}
		}
	}

	call("write", true)
	d.start(next, d.stop(replicas))
	call("read", true)
	d.replace(old, 1, func() { call("read", false); call("write", false) })
	call("read", false)
}
