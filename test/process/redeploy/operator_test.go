//go:build e2e

package redeploy_test

import (
	"fmt"
	"time"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/testkit/fleet/fleettest"
)

// admin returns a client of the newest pod.
func (d *deployment) admin() *admin.Client {
	pods := d.pods()

	return pods[len(pods)-1].Admin
}

// rollOut moves all shards to the running pods of a release, and waits for a phase: with
// [admin.Baking] the rollout stays there.
func (d *deployment) rollOut(release string, until admin.Phase) admin.Rollout {
	bake := time.Second
	if until == admin.Baking {
		bake = time.Hour
	}

	rollout, err := d.admin().StartRollout(d.t.Context(), admin.StartRequest{To: release, Stages: []int{50, 100}, BakeMS: bake.Milliseconds()})
	if err != nil {
		d.t.Fatalf("rollout to %s: %v", release, err)
	}

	d.await(rollout, until, release)

	return rollout
}

// undo returns from the baking rollout to a release, by a new rollout.
func (d *deployment) undo(release string) {
	rollout, err := d.admin().UndoRollout(d.t.Context(), admin.UndoRequest{})
	if err != nil {
		d.t.Fatalf("undo: %v", err)
	}

	d.await(rollout, admin.Completed, release)
}

// await waits until a rollout has a phase and a release owns every shard.
func (d *deployment) await(rollout admin.Rollout, phase admin.Phase, release string) {
	c := d.admin()

	fleettest.Eventually(d.t, release+" owns every shard", func() error {
		if _, err := fleettest.InPhase(d.t.Context(), c, rollout, phase); err != nil {
			return err
		}

		owners, err := c.Owners(d.t.Context(), admin.OwnerFilter{})
		for _, o := range owners {
			if o.Release != release {
				return fmt.Errorf("shard %d is on release %q", o.Shard, o.Release)
			}
		}

		return err
	})
}
