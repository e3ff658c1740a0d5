//go:build scenarios

package swarm_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue/admin"
)

// An excuse that names a machine covers neither the loss records nor the lost writes of another.
func TestExcuseOfOneMachine(t *testing.T) {
	t.Parallel()

	const account = "plain/a"

	for failed, want := range map[string]int{"m1": 0, "m2": 2} {
		synctest.Test(t, func(t *testing.T) {
			j := &journal{began: time.Now()}
			o := newOracle(j, 1)

			o.acknowledged(account, "entry")
			time.Sleep(time.Second) // simulated time; a write counts as lost only if the read began after it
			o.allow(excuse{only: "m1"})
			o.reported([]admin.Loss{{Index: 1, Node: "bank_1.0.0@" + failed}}, j.began)
			o.observe(account, statement{}, time.Now())
			o.judge()

			if len(j.violations) != want {
				t.Errorf("a loss on %s has the violations %q, want %d", failed, j.violations, want)
			}
		})
	}
}

// With the defaults, a reported loss after a crash is a violation, and one after the destruction of all copies is not.
func TestDefaultsExcuseOnlyDestruction(t *testing.T) {
	t.Parallel()

	const account = "plain/a"

	for destruction, want := range map[bool]int{true: 0, false: 2} {
		synctest.Test(t, func(t *testing.T) {
			j := &journal{began: time.Now()}
			o := newOracle(j, 1)
			o.protected = true

			o.acknowledged(account, "entry")
			time.Sleep(time.Second) // simulated time; a write counts as lost only if the read began after it
			o.allow(excuse{destruction: destruction})
			o.reported([]admin.Loss{{Index: 1, Node: "bank_1.0.0@m1"}}, j.began)
			o.observe(account, statement{}, time.Now())
			o.judge()

			if len(j.violations) != want {
				t.Errorf("with destruction %t, a loss has the violations %q, want %d", destruction, j.violations, want)
			}
		})
	}
}
