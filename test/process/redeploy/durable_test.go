//go:build e2e

package redeploy_test

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/testkit/fleet/fleettest"
	"github.com/segue-cluster/segue/internal/testkit/pgtest"
)

// A storage is a way to run the example with synchronous durability.
type storage struct {
	embedded bool
	flags    []string
	program  func(b build, t *testing.T, release string) string
}

func embedded() storage {
	return storage{embedded: true, flags: []string{"--durability", "sync"}, program: build.program}
}

func postgres(dsn string) storage {
	return storage{flags: []string{"--durability", "sync", "--database=" + dsn}, program: build.postgres}
}

// forEachStore runs a parallel subtest for each store.
func forEachStore(t *testing.T, test func(t *testing.T, s storage)) {
	t.Helper()

	t.Run("embedded", func(t *testing.T) {
		t.Parallel()
		test(t, embedded())
	})
	t.Run("PostgreSQL", func(t *testing.T) {
		t.Parallel()
		test(t, postgres(pgtest.Start(t).DSN))
	})
}

// Durable nodes of the previous release roll out to current ones under writes. The rollout is undone
// in its bake period, repeated, and reversed after the old nodes have left.
func TestReleasedDurableNodesRollOutAndBack(t *testing.T) {
	t.Parallel()

	forEachStore(t, func(t *testing.T, s storage) {
		t.Helper()

		old, next := s.program(previous, t, "1.0.0"), s.program(current, t, "1.0.1")
		d := deploy(t, old, s.flags...)
		ds := openCampaigns(d, 100, "USD")

		stop := ds.write()
		defer stop()

		d.start(next, d.allocate(replicas))
		d.rollOut("1.0.1", admin.Baking)
		ds.awaitDollars()
		d.undo("1.0.0")
		ds.awaitDollars()

		d.rollOut("1.0.1", admin.Completed)
		d.stop(replicas)
		ds.crash(next, next, next)

		d.start(old, d.allocate(replicas))
		d.rollOut("1.0.0", admin.Completed)
		d.stop(replicas)
		ds.crash(old, old, old)

		stop()
		ds.audit()
	})
}

// What killed nodes of the previous release leave in their stores opens whole in current ones, and
// the reverse. One node stays on the old version at first, so that the cluster can return to it.
func TestReleasedStoresOpen(t *testing.T) {
	t.Parallel()

	forEachStore(t, func(t *testing.T, s storage) {
		t.Helper()

		old, next := s.program(previous, t, "1.0.1"), s.program(current, t, "1.0.1")
		d := deploy(t, old, s.flags...)
		ds := openCampaigns(d, 100, "EUR")

		stop := ds.write()
		defer stop()

		for _, programs := range [][]string{{next, next, old}, {old, old, old}, {next, next, next}} {
			if s.embedded {
				d.awaitLogs()
			}

			ds.crash(programs...)
		}

		stop()
		ds.audit()
	})
}

// awaitLogs waits until each pod's embedded store has entries in its log.
func (d *deployment) awaitLogs() {
	for _, p := range d.pods() {
		fleettest.Eventually(d.t, p.Name+" has a log entry", func() error {
			info, err := os.Stat(filepath.Join(p.DataDir, "store.db.log0"))
			if err == nil && (info.Size() < 1<<10 || info.ModTime().Before(p.started)) {
				return os.ErrNotExist
			}

			return err
		})
	}
}

// A backup by the previous release is restored whole, with its request IDs, into a newer release.
func TestReleasedBackupsRestore(t *testing.T) {
	t.Parallel()

	// Compiling between the writes and their retries could outlast the request IDs.
	old, next := previous.program(t, "1.0.0"), current.program(t, "1.0.1")
	ds := openCampaigns(deploy(t, old), 200, "USD")

	var file bytes.Buffer
	if _, err := ds.admin().Backup(t.Context(), &file, nil); err != nil {
		t.Fatal(err)
	}

	ds.deployment = deploy(t, next, embedded().flags...)
	if _, err := ds.admin().Restore(t.Context(), bytes.NewReader(file.Bytes()), int64(file.Len()), admin.RestoreOptions{}, nil); err != nil {
		t.Fatal(err)
	}

	ds.repeatLast()
	ds.audit()
}
