//go:build scenarios || postgres

package rollout_test

import (
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/node"
)

func TestErringReleaseNeverTurnsReady(t *testing.T) {
	simulateDeployment(t, 1, func(d *deployment) {
		t := d.t
		var fixed atomic.Bool

		d.template = erring("1.1.0", func() bool { return !fixed.Load() })
		d.awaitPhase(admin.Gating)

		if _, err := d.operator().RetryRollout(t.Context(), 0); !errors.Is(err, segue.ErrRefused) {
			t.Errorf("retry of an active rollout = %v, want it refused", err)
		}

		if ro := d.awaitPhase(admin.RolledBack); !strings.Contains(ro.Message, "errors") {
			t.Errorf("message = %q, want the gate", ro.Message)
		}

		d.checkNeverReady("segue rollout retry 1")
		d.checkLedger("1.0.0>1.1.0 rolled_back")

		if status, _ := d.operator().Status(t.Context()); status.Health != admin.Degraded {
			t.Errorf("health = %s, want degraded", status.Health)
		}

		// An old pod that stops must not give its state to the rejected release.
		old := d.of("1.0.0")[0]
		d.terminate(old)
		d.WaitReady(d.launch(old.cfg).Node)
		d.until("the old pod has exited", func() bool { return len(d.Nodes()) == len(d.pods) })

		if got := d.shardsOf()[d.of("1.1.0")[0].Name().String()]; got > 0 {
			t.Errorf("the rejected pod has %d shards", got)
		}

		fixed.Store(true)

		if _, err := d.operator().RetryRollout(t.Context(), 0); err != nil {
			t.Fatal(err)
		}

		d.finish()
		d.checkLedger("1.0.0>1.1.0 rolled_back", "1.0.0>1.1.0 completed")
	})
}

func TestFailureInTheBakeAndOverride(t *testing.T) {
	simulateDeployment(t, replicas, func(d *deployment) {
		t := d.t
		var broken atomic.Bool

		d.template = erring("1.1.0", broken.Load)
		d.template.Rollout.Bake = time.Minute
		d.awaitPhase(admin.Baking)
		broken.Store(true)
		d.awaitPhase(admin.RolledBack)
		d.checkNeverReady("segue allow-release 1.1.0")
		broken.Store(false)

		if _, err := d.operator().AllowRelease(t.Context(), "1.1.0"); err != nil {
			t.Fatal(err)
		}

		d.finish()
		d.checkLedger("1.0.0>1.1.0 rolled_back")
	})
}

func TestCrashLoopNeverTurnsReady(t *testing.T) {
	simulateDeployment(t, 1, func(d *deployment) {
		t := d.t
		d.template = good("1.1.0")
		d.template.DataDir = t.TempDir()

		ro := d.await("over", func(ro admin.Rollout) bool {
			if ro.Phase == admin.Gating && time.Since(ro.Updated) > time.Second {
				d.crash(d.of("1.1.0")[0])
			}

			return ro.Phase.Ended()
		})
		if !strings.Contains(ro.Message, "crashes") {
			t.Errorf("message = %q, want the gate", ro.Message)
		}

		d.template.DataDir = ""
		d.checkNeverReady("segue rollout retry 1")
		d.checkLedger("1.0.0>1.1.0 rolled_back")

		// The fixed release needs no operator.
		d.template = good("1.1.1")
		d.until("the fixed release is ready", func() bool { return d.everReady["1.1.1"] })
	})
}

func TestIncompatibleReleaseNeverStarts(t *testing.T) {
	simulateDeployment(t, 1, func(d *deployment) {
		d.template = incompatible("2.0.0")
		d.step()
		d.checkNeverReady("cannot take the cluster's state")
		d.checkLedger()
	})
}

func TestChangedTypeUnderTheSameReleaseNeverTurnsReady(t *testing.T) {
	simulateDeployment(t, 1, func(d *deployment) {
		changed := d.Launch(incompatible("1.0.0"))
		d.Advance(time.Minute)

		if err := changed.Ready(d.t.Context()); err == nil || !strings.Contains(err.Error(), "cannot take the cluster's state") {
			d.t.Errorf("readiness = %v, want an incompatible release", err)
		}

		if err := d.Stop(changed); err != nil {
			d.t.Error(err)
		}
	})
}

func TestFailedRehearsalMovesNothing(t *testing.T) {
	simulateDeployment(t, 1, func(d *deployment) {
		t := d.t
		// One counter in 24 breaks the invariant, which the compatibility check lets pass.
		d.writesPerTick = 1
		d.step()
		d.writesPerTick = 0

		d.template = releaseOf("1.1.0", schema.MustDefine[meter]("counter", 1, schema.Validate(func(c meter) error {
			if c.N > 1 {
				return errors.New("too large")
			}

			return nil
		})), add)
		d.step()
		d.checkNeverReady("rehearsal failed for 1 of 24 processes")

		if ro := d.checkLedger("1.0.0>1.1.0 rolled_back")[0]; ro.Ledger.Shards > 0 || !strings.Contains(ro.Message, "too large") {
			t.Errorf("rollout = %+v, want no move and the invariant's error", ro)
		}
	})
}

func TestReadinessFailsOnlyWithAVerdict(t *testing.T) {
	for want, cfg := range map[string]node.Config{"compatible pending": good("1.1.0"), "compatible failed": incompatible("1.1.0")} {
		t.Run(want, func(t *testing.T) {
			simulateDeployment(t, 1, func(d *deployment) {
				n := d.Launch(cfg)
				d.Advance(3 * time.Second)

				if err := n.Ready(d.t.Context()); err == nil || !strings.Contains(err.Error(), want) {
					d.t.Errorf("readiness = %v, want %q", err, want)
				}

				_ = d.Stop(n) // the test does not check how the node exits
			})
		})
	}
}
