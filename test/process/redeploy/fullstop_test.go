//go:build e2e

package redeploy_test

import (
	"fmt"
	"testing"

	"github.com/segue-cluster/segue/internal/testkit/fleet/fleettest"
)

// A mirrored cluster is stopped as a whole and started on the last released version, on the current one, and on a mix.
// Each version thus opens what the other has saved as an owner and as a mirror.
func TestMirroredClusterRestartsOnTheLastRelease(t *testing.T) {
	t.Parallel()

	for name, flags := range map[string][]string{"checkpoints": {"--checkpoint"}, "async": {"--durability", "async"}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()

			old, next := previous.program(t, "1.0.1"), current.program(t, "1.0.1")
			d := deploy(t, next, append(flags, "--mirrors", "1")...)
			ds := openCampaigns(d, 100, "EUR")

			for _, programs := range [][]string{{old, old, old}, {next, old, next}, {old, next, old}, {next, next, next}} {
				d.awaitMirrors()

				pods := d.stop(replicas)
				for i, p := range pods {
					p.run(t, programs[i])
				}

				d.awaitReady(pods)
				d.serving = pods

				stop := ds.write()
				ds.awaitDollars()
				stop()
				ds.audit()
			}
		})
	}
}

func (d *deployment) awaitMirrors() {
	fleettest.Eventually(d.t, "every shard has a mirror, and every node a vote", func() error {
		if s := d.status(); s.Shards.Mirrored < s.Shards.Total || s.VotersHealthy < replicas {
			return fmt.Errorf("%d voters; shards are %+v", s.VotersHealthy, s.Shards)
		}

		return nil
	})
}
