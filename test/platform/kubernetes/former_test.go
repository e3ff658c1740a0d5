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

		i := installFormer(t, formerChart, "production=auto")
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

	// With an open gateway, the former chart installs no protection. An upgrade adds it only on request.
	t.Run("unprotected", func(t *testing.T) {
		t.Parallel()

		i := installFormer(t, formerChart, "gateway.token=false")
		tr := i.write()

		i.upgrade(first)
		i.awaitSettled(first)
		i.awaitMirrors(false)

		i.upgrade(second, "--set", "production=true")
		i.awaitSettled(second)
		i.awaitMirrors(true)
		tr.verifyFlawless()
		tr.start()

		i.crashContainers(i.pods())
		i.awaitSettled(second)
		tr.verify()
	})

	t.Run("reverted", func(t *testing.T) {
		t.Parallel()

		i := installFormer(t, formerChart, "production=false")
		tr := i.write()

		i.upgrade(first, "--set", "production=true")
		i.awaitSettled(first)
		i.awaitMirrors(true)

		i.helm("rollback", app, "1")
		i.awaitSettled(former)
		tr.verifyFlawless()
	})

	t.Run("image", func(t *testing.T) {
		t.Parallel()

		i := newInstallation(t)
		i.createSecret()
		i.helmInstall("--set", "image.tag="+former)
		i.awaitSettled(former)
		i.awaitMirrors(true)

		tr := i.write()

		i.upgrade(former, "--set", "env[0].name=FAULT,env[0].value=incompatible")
		i.awaitFailure(exitRejected, "cannot take the cluster's state")

		i.upgrade(former, "--set", "env[0].name=CURRENCY,env[0].value=EUR")
		i.awaitDeploy(former)
		tr.verifyFlawless()
	})
}

// installFormer installs the chart and the image of the previous release with further values, and waits until it has settled.
func installFormer(t *testing.T, formerChart, values string) *installation {
	t.Helper()

	i := newInstallation(t)
	i.createSecret()
	i.helm(slices.Concat([]string{"install", app, formerChart}, testValues, []string{"--set", values + ",image.tag=" + former})...)
	i.awaitSettled(former)

	return i
}
