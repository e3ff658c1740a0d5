//go:build kubernetes && linux

package kubernetes_test

import (
	"slices"
	"testing"
)

func TestFormerRelease(t *testing.T) {
	formerChart := buildFormer(t, former) // before the other tests begin, whose pods the compiler would starve

	t.Parallel()

	t.Run("chart", func(t *testing.T) {
		t.Parallel()

		i := newInstallation(t)
		i.createSecret()
		i.helm(slices.Concat([]string{"install", app, formerChart}, testValues, []string{"--set", "image.tag=" + former})...)
		i.awaitSettled(former)

		tr, id := i.write(), i.onlyCluster().ID

		i.upgrade(first)
		i.awaitSettled(first)

		i.helm("rollback", app, "1")
		i.awaitSettled(former)

		i.helm(slices.Concat([]string{"upgrade", app, chart, "--reset-values"}, testValues, []string{"--set", "image.tag=" + second})...)
		i.awaitSettled(second)
		i.requireCluster(id)
		tr.verifyFlawless()
	})

	t.Run("image", func(t *testing.T) {
		t.Parallel()

		i := newInstallation(t)
		i.createSecret()
		i.helmInstall("--set", "image.tag="+former)
		i.awaitSettled(former)

		tr := i.write()

		i.upgrade(former, "--set", "env[0].name=FAULT,env[0].value=incompatible")
		i.awaitFailure(exitRejected, "cannot take the cluster's state")

		i.upgrade(former, "--set", "env[0].name=CURRENCY,env[0].value=EUR")
		i.awaitDeploy(former)
		tr.verifyFlawless()
	})
}
