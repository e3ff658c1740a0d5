//go:build kubernetes && linux

package kubernetes_test

import (
	"testing"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/fleet/fleettest"
)

func TestGoodDeploy(t *testing.T) {
	t.Parallel()

	i := install(t)
	tr := i.write()

	i.upgrade(second, "--wait")
	i.awaitSettled(second)
	fleettest.Must(t, i.rolloutIs(second, admin.Completed))
	tr.verifyFlawless()
}
