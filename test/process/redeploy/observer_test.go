//go:build e2e

package redeploy_test

import (
	"fmt"
	"testing"

	"github.com/segue-cluster/segue/internal/cluster/voters"
	"github.com/segue-cluster/segue/internal/testkit/fleet/fleettest"
)

// A released node cannot observe, so every member enters Raft's configuration while one is present.
func TestReleasedNodeJoinsAClusterWithObservers(t *testing.T) {
	t.Parallel()

	const observers = 2

	program, old := current.program(t, "1.0.0"), oldest(t).program(t, "1.0.0")
	d := deploy(t, program)
	ds := openCampaigns(d, 200, "USD")

	wantServers := func(want int) {
		fleettest.Eventually(t, "the Raft configuration is complete", func() error {
			raft, err := d.pods()[0].Admin.Raft(t.Context())
			if err != nil {
				return err
			}

			if len(raft.Servers) != want {
				return fmt.Errorf("it has %d nodes, want %d", len(raft.Servers), want)
			}

			return nil
		})
		d.status()
	}

	d.start(program, d.allocate(voters.Standbys+observers))
	wantServers(replicas + voters.Standbys)

	stop := ds.write()
	defer stop()

	d.start(old, d.allocate(1))
	wantServers(len(d.pods()))

	d.mu.Lock()
	last := len(d.serving) - 1
	d.serving = append([]*pod{d.serving[last]}, d.serving[:last]...)
	d.mu.Unlock()

	d.stop(1)
	wantServers(replicas + voters.Standbys)

	d.stop(replicas) // the founding voters
	d.status()
	stop()
	ds.audit()
}
