//go:build simulation

package sim_test

import (
	"testing"
	"time"

	"github.com/segue-cluster/segue/handoff"
)

// No single crash loses mirrored state, at or shortly after any change of role.
func TestCrashAtEveryStepOfAMirrorChange(t *testing.T) {
	const maxSteps = 64

	for _, operation := range []string{drainOfMirror, drainOfOwner, rebalancing, rollingOut, endOfBake} {
		t.Run(operation, func(t *testing.T) {
			c := mirrorCrash{operation: operation, nth: 1}

			for ; c.nth <= maxSteps && c.run(t) && !t.Failed(); c.nth++ {
				mirrorCrash{operation, c.nth, 2 * time.Millisecond}.run(t)
			}

			if c.nth == 1 {
				t.Error("the sweep ended at its first step")
			}
		})
	}
}

// The owner dies between any two of the log entries that switch its mirror.
func TestCrashDuringAMirrorSwitch(t *testing.T) {
	const sealed = 4 // the owner becomes Committing

	for delay := time.Duration(0); delay < 10*time.Millisecond && !t.Failed(); delay += 500 * time.Microsecond {
		role, crashed := mirrorCrash{drainOfMirror, sealed, delay}.play(t)
		if !crashed || role != handoff.Committing {
			t.Errorf("delay %v: a node was killed: %t, as %v; want the owner killed as %v", delay, crashed, role, handoff.Committing)
		}
	}
}
