//go:build scenarios || postgres

package rollout_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/segue-cluster/segue/admin"
)

func TestSurgeOfOne(t *testing.T) {
	simulateDeployment(t, 1, func(d *deployment) {
		t := d.t
		d.template = good("1.1.0")
		ro := d.awaitPhase(admin.Gating)

		d.run(autoStageTime / 2)
		if d.everReady["1.1.0"] || ro.Share.At != 1 {
			t.Errorf("the canary has %d shards and was ready: %v; want 1 and unready", ro.Share.At, d.everReady["1.1.0"])
		}

		d.until("the first new pod is ready", func() bool { return d.everReady["1.1.0"] })

		if got := d.shardsOf()[d.of("1.1.0")[0].Name().String()]; got != shards/replicas {
			t.Errorf("the first new pod turned ready with %d shards, want its share of %d", got, shards/replicas)
		}

		d.awaitPhase(admin.Baking)
		if len(d.of("1.0.0")) != 1 {
			t.Errorf("%d old pods during the bake, want 1", len(d.of("1.0.0")))
		}

		d.finish()

		ro = d.checkLedger("1.0.0>1.1.0 completed")[0]
		if !ro.Automatic || ro.Actor != "auto-rollout" || ro.StageMS != autoStageTime.Milliseconds() || ro.Ledger.Moved != counterCount ||
			!slices.Equal(ro.Stages, []int{5, 33, 50, 66, 100}) || !slices.Equal(ro.Gates, []string{"errors", "latency"}) {
			t.Errorf("rollout = %+v", ro)
		}

		// The same deployment in reverse is an undo.
		began := time.Now()
		d.deploy(good("1.0.0"))

		undo := d.checkLedger("1.0.0>1.1.0 completed", "1.1.0>1.0.0 completed")[1]
		if undo.Undoes != ro.Revision || len(undo.Gates) > 0 || undo.BakeMS > 0 || undo.Ledger.Moved != counterCount {
			t.Errorf("undo after %v = %+v", time.Since(began), undo)
		}
	})
}

func TestFullSurge(t *testing.T) {
	simulateDeployment(t, replicas, func(d *deployment) {
		t := d.t
		d.template = good("1.1.0")

		d.awaitPhase(admin.Baking)
		if d.everReady["1.1.0"] {
			t.Error("a new pod was ready before the bake")
		}

		baking := time.Now()
		d.until("a new pod is ready", func() bool { return d.everReady["1.1.0"] })
		if time.Since(baking) < bake-2*tick {
			t.Errorf("a new pod was ready after %v of a bake of %v", time.Since(baking), bake)
		}

		d.finish()

		// Each pod that joins after the start of the rollout adds a stage.
		stages := [][]int{{5, 50, 100}, {5, 50, 66, 100}, {5, 33, 50, 66, 100}}

		ro := d.checkLedger("1.0.0>1.1.0 completed")[0]
		if !slices.ContainsFunc(stages, func(s []int) bool { return slices.Equal(s, ro.Stages) }) || ro.Ledger.Moved != counterCount {
			t.Errorf("rollout = %+v", ro)
		}

		// After an undo, the release is on trial again.
		d.deploy(good("1.0.0"))
		d.template = good("1.1.0")

		if ro := d.await("the third", func(ro admin.Rollout) bool { return ro.Revision == 3 }); ro.Undoes != 0 || len(ro.Gates) == 0 {
			t.Errorf("rollout after the undo = %+v", ro)
		}
	})
}

func TestIdleService(t *testing.T) {
	simulateDeployment(t, 1, func(d *deployment) {
		d.writesPerTick = 0
		d.deploy(good("1.1.0"))
		d.checkLedger("1.0.0>1.1.0 completed")
	})
}

// secondPodJoins waits until one new pod has replaced an old one and the next is on trial.
func secondPodJoins(d *deployment) {
	d.await("at 50%", func(ro admin.Rollout) bool { return ro.Phase == admin.Gating && ro.Stages[ro.Stage-1] == 50 })
}

func TestUndoInMidUpdate(t *testing.T) {
	simulateDeployment(t, 1, func(d *deployment) {
		d.template = good("1.1.0")
		secondPodJoins(d)
		d.deploy(good("1.0.0"))
		d.awaitPhase(admin.RolledBack)

		// A release that was only withdrawn needs no operator to be deployed again.
		d.template = good("1.1.0")
		d.awaitPhase(admin.Gating)
		d.checkLedger("1.0.0>1.1.0 rolled_back", "1.0.0>1.1.0 gating")
	})
}

func TestThirdReleaseInMidUpdate(t *testing.T) {
	simulateDeployment(t, 1, func(d *deployment) {
		t := d.t
		d.template = good("1.1.0")
		secondPodJoins(d)
		d.deploy(good("1.2.0"))

		if ro := d.checkLedger("1.0.0>1.1.0 rolled_back", "1.0.0>1.2.0 completed")[0]; !strings.Contains(ro.Message, "superseded with 1.2.0") {
			t.Errorf("message = %q", ro.Message)
		}
	})
}

func TestLeaderChange(t *testing.T) {
	simulateDeployment(t, replicas, func(d *deployment) {
		t := d.t
		d.template = good("1.1.0")
		d.awaitPhase(admin.Gating)

		first := d.leader()
		d.terminate(first)
		d.launch(first.cfg)
		d.until("another node leads", func() bool { return d.leader() != nil })

		if d.everReady["1.1.0"] {
			t.Error("the change of leader made a new pod ready")
		}

		d.finish()
		d.checkLedger("1.0.0>1.1.0 completed")
	})
}

func TestOldPodsStopDuringAStage(t *testing.T) {
	simulateDeployment(t, replicas, stopOldPodsIn(admin.Gating))
}

func TestOldPodsStopDuringTheBake(t *testing.T) {
	simulateDeployment(t, replicas, stopOldPodsIn(admin.Baking))
}

func stopOldPodsIn(phase admin.Phase) func(*deployment) {
	return func(d *deployment) {
		d.template = good("1.1.0")
		d.template.Rollout.Bake = time.Hour
		d.awaitPhase(phase)

		for _, p := range d.of("1.0.0") {
			d.terminate(p)
		}

		d.finish()
		d.awaitPhase(admin.Completed)
		d.checkLedger("1.0.0>1.1.0 completed")
	}
}
