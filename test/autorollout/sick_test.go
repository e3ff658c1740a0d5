package autorollout_test

import (
	"testing"
	"time"

	"github.com/segue-cluster/segue/admin"
)

// The orchestrator leaves the old pods running for a while after the rollout, and they keep crashing.
func TestRestartsDoNotUndoAFix(t *testing.T) {
	simulate(t, replicas, func(d *deployment) {
		d.template = good("1.0.1")
		d.awaitPhase(admin.Baking)

		for _, p := range d.of("1.0.1") {
			d.WaitReady(p.Node)
		}

		for range 2 {
			for _, p := range d.of("1.0.0") {
				d.crash(p)
				d.WaitReady(p.Node)
				d.Advance(5 * time.Second)
			}
		}

		d.checkLedger("1.0.0>1.0.1 completed")
		d.finish()

		// Once they have been stopped, the same release is a request for an undo.
		d.deploy(good("1.0.0"))
		d.checkLedger("1.0.0>1.0.1 completed", "1.0.1>1.0.0 completed")
	})
}
