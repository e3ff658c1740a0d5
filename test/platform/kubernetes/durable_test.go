//go:build kubernetes && linux

package kubernetes_test

import (
	"slices"
	"testing"

	"github.com/segue-cluster/segue/admin"
)

func TestPostgres(t *testing.T) {
	t.Parallel()

	dsn := startPostgres(t)

	i := newInstallation(t)
	i.createSecret("database-url=" + dsn)
	i.helmInstall("--set", "postgres.enabled=true")
	i.awaitSettled(first)

	tr := i.write()

	i.upgrade(second)
	i.awaitSettled(second)
	tr.verifyFlawless()
	tr.start()

	i.kubectl("delete", "pods", "--all")
	i.awaitSettled(second)

	id := i.onlyCluster().ID

	i.loseAllPods()
	i.awaitSettled(second)

	if s := i.onlyCluster(); s.ID == id || s.Store == nil || s.Store.Empty {
		t.Errorf("want a new cluster on the data of %s, got %s with the store %+v", id, s.ID, s.Store)
	}

	tr.verify()
}

// An installation of the previous release whose service never opened its database keeps every write on its way there.
func TestIgnoredDatabase(t *testing.T) {
	const ignoring = "0.9.1"

	formerChart := buildFormer(t, ignoring) // before the other tests begin, whose pods the compiler would starve

	t.Parallel()

	dsn := startPostgres(t)

	i := newInstallation(t)
	i.createSecret("database-url=" + dsn)
	i.helm(slices.Concat([]string{"install", app, formerChart}, testValues, []string{
		"--set", "postgres.enabled=true,postgres.variable=IGNORED,settings.require-shared-store=false",
		"--set", "settings.passivate-after=1s,image.tag=" + ignoring,
	})...)
	i.awaitDeploy(ignoring) // Kubernetes would remove pods that are not available yet before the rejected ones

	tr, serving := i.write(), i.pods()

	i.upgrade(first, "--set", "settings.require-shared-store=true")
	i.awaitFailure(exitRejected, "a shared store is required")

	i.upgrade(second, "--set", "postgres.variable=DATABASE_URL,settings.rollout-stage-time=1h")
	i.await("the first stage is in the database", func() error { return i.rolloutIs(second, admin.Gating) })
	i.helm("rollback", app)
	i.await("the rollout is undone", func() error { return i.rolloutIs(second, admin.RolledBack) })
	i.requireUntouched(serving)

	i.kubectl("create", "priorityclass", i.namespace, "--value=1")
	i.upgrade(third, "--set", "postgres.variable=DATABASE_URL,cpuLimit=1,ephemeralStorage=1Mi,priorityClassName="+i.namespace)
	i.awaitDeploy(third)
	tr.verifyFlawless()
	tr.start()

	i.loseAllPods()
	i.awaitSettled(third)
	tr.verify()
}

func TestPersistenceWithReleases(t *testing.T) {
	t.Parallel()

	i := newInstallation(t)
	i.createSecret()
	i.helmInstall("--set", "persistence.enabled=true,releases={"+first+"},persistence.storageClassName="+i.provideVolumes(shared, 3))
	i.awaitSettled(first)

	tr, id := i.write(), i.onlyCluster().ID
	serving := i.pods()

	i.upgrade(first, "--set", "releases={"+first+","+second+"}", "--wait")
	i.requireUntouched(serving)
	i.segue("wait", "release="+second+":3")
	i.segue("rollout", "start", "--to", second, "--rehearse", "--watch")

	serving = where(i.pods(), func(p pod) bool { return p.release() == second })

	i.upgrade(first, "--set", "releases={"+second+"}")
	i.awaitSettled(second)
	i.requireUntouched(serving)
	tr.verifyFlawless()
	tr.start()

	i.kubectl("delete", "pods", "--all")
	i.awaitSettled(second)
	i.requireCluster(id)
	tr.verify()
}
