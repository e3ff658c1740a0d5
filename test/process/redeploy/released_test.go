//go:build e2e

package redeploy_test

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/segue-cluster/segue/internal/testkit/fleet/fleettest"
)

// Nodes of a released Segue are replaced by current ones and back, under writes. Each
// version joins a cluster that the other one leads.
func TestReleasedNodesShareACluster(t *testing.T) {
	t.Parallel()

	forEach(t, released(t), func(t *testing.T, b build) {
		t.Helper()

		old, next := b.program(t, "1.0.0"), current.program(t, "1.0.1")
		d := deploy(t, old)
		ds := openCampaigns(d, 500, "USD")

		stop := ds.write()
		defer stop()

		for _, program := range []string{next, old} {
			d.replace(program, 1, ds.awaitDollars)
		}

		stop()
		ds.audit()
	})
}

// The Raft directories and checkpoints of a released Segue open with nothing missing. Segue 0.1.0
// refuses a directory with a current checkpoint, and opens it again once that was restored.
func TestReleasedDataDirectoriesOpen(t *testing.T) {
	t.Parallel()

	for release, fifth := range map[string]string{"1.0.0": "USD", "1.0.1": "EUR"} {
		t.Run("written by "+release, func(t *testing.T) {
			t.Parallel()

			forEach(t, released(t), func(t *testing.T, b build) {
				t.Helper()
				reopenDirectories(t, b, release, fifth)
			})
		})
	}
}

func reopenDirectories(t *testing.T, b build, release, fifth string) {
	t.Helper()

	// Compiling between the writes and their retries could outlast the request IDs.
	old, next := b.program(t, "1.0.1"), current.program(t, "1.0.1")
	d := deploy(t, b.program(t, release), "--checkpoint")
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

	stopped := d.stop(replicas)
	if b == oldest(t) {
		for _, p := range stopped {
			refuses(t, old, p)
		}
	}

	d.start(next, stopped)
	verify()

	for range replicas {
		d.start(old, d.stop(1))
		d.status()
	}

	verify()
}

// refuses requires a program to exit on the data directory of a stopped pod, unless the pod
// stopped without shards.
func refuses(t *testing.T, program string, p *pod) {
	t.Helper()

	if files, _ := filepath.Glob(filepath.Join(p.DataDir, "checkpoint")); len(files) == 0 {
		return
	}

	p.flags = nil
	p.run(t, program)

	err := p.Wait(fleettest.Context(t, fleettest.Timeout), 1)
	if err != nil || !strings.Contains(p.Log(), "it has format 2, this release reads 1") {
		t.Fatalf("the released program on the current checkpoint of %s: %v, want a refusal", p.Name, err)
	}
}
