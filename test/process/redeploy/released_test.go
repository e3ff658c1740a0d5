//go:build e2e

package redeploy_test

import (
	"testing"

	"github.com/segue-cluster/segue/admin"
)

// Under writes, a mirrored and durable cluster of the previous release rolls out to this version, undoes that, and rolls out
// again. It then returns by replacing its nodes. This is the one test of mixed versions that is short enough for every push.
func TestDeployFromPreviousAndBack(t *testing.T) {
	t.Parallel()

	old, next := previous.program(t, "1.0.0"), current.program(t, "1.0.1")
	d := deploy(t, old, "--mirrors", "1", "--durability", "async")
	ds := openCampaigns(d, 100, "USD")
	d.awaitMirrors()

	stop := ds.write()
	defer stop()

	d.start(next, d.allocate(replicas))
	d.rollOut("1.0.1", admin.Baking)
	ds.awaitDollars()
	d.undo("1.0.0")
	ds.awaitDollars()

	d.rollOut("1.0.1", admin.Completed)
	d.stop(replicas)
	d.awaitMirrors()
	ds.awaitDollars()

	d.replace(old, 1, ds.awaitDollars)
	d.awaitMirrors()
	stop()
	ds.audit()
}

// Nodes of the previous release are replaced by current ones and back, under writes. Each
// version joins a cluster that the other one leads.
func TestReleasedNodesShareACluster(t *testing.T) {
	t.Parallel()

	old, next := previous.program(t, "1.0.0"), current.program(t, "1.0.1")
	d := deploy(t, old)
	ds := openCampaigns(d, 500, "USD")

	stop := ds.write()
	defer stop()

	for _, program := range []string{next, old} {
		d.replace(program, 1, ds.awaitDollars)
	}

	stop()
	ds.audit()
}

// Each version opens the Raft directories and checkpoints of the other with nothing missing.
func TestReleasedDataDirectoriesOpen(t *testing.T) {
	t.Parallel()

	for release, fifth := range map[string]string{"1.0.0": "USD", "1.0.1": "EUR"} {
		t.Run("written by "+release, func(t *testing.T) {
			t.Parallel()
			reopenDirectories(t, release, fifth)
		})
	}
}

func reopenDirectories(t *testing.T, release, fifth string) {
	t.Helper()

	// Compiling between the writes and their retries could outlast the request IDs.
	old, next := previous.program(t, "1.0.1"), current.program(t, "1.0.1")
	d := deploy(t, previous.program(t, release), "--checkpoint")
	ds := openCampaigns(d, 500, fifth)
	before := d.status()

	verify := func() {
		ds.repeatLast()
		ds.audit()

		if after := d.status(); after.ID != before.ID || after.Index <= before.Index {
			t.Fatalf("restarted as cluster %s at index %d, want %s beyond %d", after.ID, after.Index, before.ID, before.Index)
		}
	}

	d.start(next, d.stop(replicas))
	verify()

	d.start(next, d.stop(replicas))
	verify()

	for range replicas {
		d.start(old, d.stop(1))
		d.status()
	}

	verify()
}
