//go:build kubernetes && linux

package kubernetes_test

import "testing"

func TestPostgres(t *testing.T) {
	t.Parallel()

	_, dsn := startPostgres(t)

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
