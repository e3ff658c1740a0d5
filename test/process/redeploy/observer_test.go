//go:build e2e

package redeploy_test

import (
	"fmt"
	"testing"

	"github.com/segue-cluster/segue/internal/cluster/voters"
	"github.com/segue-cluster/segue/internal/testkit/fleet/fleettest"
)

// A node of the previous release joins as an observer too, and the cluster outlives its founding voters.
func TestReleasedNodeJoinsAClusterWithObservers(t *testing.T) {
	t.Parallel()

	const observers = 2

	program, old := current.program(t, "1.0.0"), previous.program(t, "1.0.0")
	d := deploy(t, program)
	ds := openCampaigns(d, 200, "USD")

	wantServers := func() {
		fleettest.Eventually(t, "the Raft configuration is complete", func() error {
			raft, err := d.pods()[0].Admin.Raft(t.Context())
			if err != nil {
				return err
			}

			if want := replicas + voters.Standbys; len(raft.Servers) != want {
				return fmt.Errorf("it has %d nodes, want %d", len(raft.Servers), want)
			}

			return nil
		})
		d.status()
	}

	d.start(program, d.allocate(voters.Standbys+observers))
	wantServers()

	stop := ds.write()
	defer stop()

	d.start(old, d.allocate(1))
	wantServers()

	d.stop(replicas) // the founding voters
	d.status()
	stop()
	ds.audit()
}
