//go:build kubernetes && linux

package kubernetes_test

import (
	"slices"
	"testing"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/testkit/fleet/fleettest"
)

// The manifest of revision 1 tells its pods to form a cluster. They must join the running one instead.
func TestHelmRollback(t *testing.T) {
	t.Parallel()

	i := install(t)
	tr, id := i.write(), i.onlyCluster().ID

	i.upgrade(second)
	i.awaitSettled(second)

	i.helm("rollback", app, "1")
	i.awaitSettled(first)
	i.requireCluster(id)

	i.helm("rollback", app, "2")
	i.awaitSettled(second)
	i.requireCluster(id)
	tr.verifyFlawless()
}

// Deploys work with "helm template" and "kubectl apply", although every manifest is then rendered as for a first install.
func TestTemplateAndApply(t *testing.T) {
	t.Parallel()

	i := newInstallation(t)
	apply := func(release string) {
		i.run(slices.Concat([]string{"bash", "-o", "pipefail", "-c", `helm template "$@" | kubectl apply -f -`, "-", app, chart}, testValues,
			[]string{"--namespace", i.namespace, "--set", "ephemeralState=true,image.tag=" + release})...)
	}

	i.createSecret()
	apply(first)
	i.awaitDeploy(first)
	i.awaitMirrors(true)

	tr, id := i.write(), i.onlyCluster().ID

	apply(incompatible)
	i.awaitFailure(exitRejected, "cannot take the cluster's state")

	apply(second)
	i.awaitDeploy(second)
	fleettest.Must(t, i.rolloutIs(second, admin.Completed))

	serving := i.pods()

	apply(second)
	i.awaitDeploy(second)
	i.requireUntouched(serving)
	i.requireCluster(id)
	tr.verifyFlawless()
}

// "kubectl scale" stands in for the autoscaler. The pods of an uninstalled release must exit without being killed, because the
// test's timeout (patience) is shorter than their grace period.
func TestAutoscaledAndUninstall(t *testing.T) {
	t.Parallel()

	i := install(t)
	tr, id := i.write(), i.onlyCluster().ID

	keepsPods := func(values string, replicas int) {
		i.await("the pods have settled", func() error { return i.settled(first, replicas) })

		serving := i.pods()

		i.upgrade(first, "--set", values)
		i.awaitDeploy(first)
		i.requireUntouched(serving)
		fleettest.Must(t, i.settled(first, replicas))
	}

	keepsPods("expect=5", 3)
	i.kubectl("scale", "deployment/"+app, "--replicas=4")
	keepsPods("autoscaled=true,expect=auto", 4)
	tr.verifyFlawless()

	i.helm("uninstall", app)
	i.awaitNoPods()

	i.helmInstall("--set", "autoscaled=true")
	i.kubectl("scale", "deployment/"+app, "--replicas=3")
	i.awaitSettled(first)

	if i.onlyCluster().ID == id {
		t.Errorf("cluster %s has outlived its pods", id)
	}

	tr = i.write()

	keepsPods("expect=0", 3)
	tr.verifyFlawless()
}
