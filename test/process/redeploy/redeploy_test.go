//go:build e2e

package redeploy_test

import (
	"fmt"
	"testing"
)

// Release 1.0.0 cannot read campaigns in euros. They are parked while it runs, and return
// when release 1.0.1 does.
func TestRollBackAndForward(t *testing.T) {
	t.Parallel()

	for _, surge := range []int{1, replicas} {
		t.Run(fmt.Sprint("surge=", surge), func(t *testing.T) {
			t.Parallel()

			d := deploy(t, current.program(t, "1.0.1"))
			ds := openCampaigns(d, 3000, "EUR")

			stop := ds.write()
			defer stop()

			d.replace(current.program(t, "1.0.0"), surge, ds.awaitDollars)
			d.replace(current.program(t, "1.0.1"), surge, ds.awaitDollars)
			stop()
			ds.audit()
		})
	}
}
