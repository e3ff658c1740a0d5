package stored_test

import (
	"archive/zip"
	"bytes"
	"errors"
	"flag"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/testkit/fleet/fleettest"
	"github.com/segue-cluster/segue/internal/testkit/testcluster"
	"github.com/segue-cluster/segue/node"
)

var keep = flag.String("keep", "", "the directory in which the tests of current files leave them")

// Simulated time starts at the same instant in every test. A file is opened this much later, which
// is after it was written and before its request IDs expire.
const openedAfter = 30 * time.Second

// A format is one kind of file.
type format struct {
	file  string
	since int // the number of the first release that has it, counted from 1 in .ci/released
	write func(t *testing.T, c *testcluster.Cluster, path string)
	check func(t *testing.T, path string)
}

var formats = []format{
	{"store.zip", 2, writeStore, opener(openStore).check},
	{"checkpoint.zip", 2, writeCheckpoint, opener(openCheckpoint).check},
	{"backup.segue", 2, writeBackup, opener(openBackup).check},
	{"retained.zip", 5, writeRetained, checkRetained},
	majorFile("major-store.zip", node.Config{Durability: node.DurabilitySync}),
	majorFile("major-checkpoint.zip", node.Config{Checkpoint: true}),
	majorFile("major-backup.segue", node.Config{}),
	mirroredFile("mirrored-checkpoint.zip", node.DurabilityOff),
	mirroredFile("mirrored-store.zip", node.DurabilityAsync),
	clusterFile("cluster-checkpoint.zip", 1, clusterFormat{base: node.Config{Checkpoint: true}}),
	clusterFile("cluster-store.zip", 2, clusterFormat{base: node.Config{Durability: node.DurabilitySync}, snapshot: true}),
	rolloutFile("rollout-paused.zip", 1, pausedRollout),
	rolloutFile("rollout-baking.zip", 1, bakingRollout),
	rolloutFile("rollout-automatic.zip", 2, automaticRollout),
	{"kept-backups.zip", 7, writeKeptBackups, checkKeptBackups},
}

// The dump of a PostgreSQL store is opened only with the build tag postgres.
const (
	postgresFile  = "postgres.zip"
	postgresSince = 2
)

func TestReleasedFilesOpen(t *testing.T) {
	t.Parallel()

	for _, f := range formats {
		forEachReleased(t, f.file, f.since, f.check)
	}
}

// forEachReleased checks the file of each release, from number since on, in a parallel subtest. A missing file fails the test.
func forEachReleased(t *testing.T, file string, since int, check func(t *testing.T, path string)) {
	t.Helper()

	list, err := os.ReadFile("../../../.ci/released")
	fleettest.Must(t, err)

	commits := strings.Fields(string(list))
	if len(commits) < since {
		t.Fatalf(".ci/released has no commit for %s", file)
	}

	for _, commit := range commits[since-1:] {
		path := filepath.Join("testdata", commit[:8], file)

		t.Run(commit[:8]+"/"+file, func(t *testing.T) {
			t.Parallel()

			if _, err := os.Stat(path); err != nil {
				t.Fatalf("%v; for a new release, run test/scenario/stored/write.sh %s", err, commit[:8])
			}

			check(t, path)
		})
	}
}

// An opener starts a node on a file with the state of populate.
type opener func(t *testing.T, c *testcluster.Cluster, path string) *testcluster.Node

func (open opener) check(t *testing.T, path string) {
	t.Helper()

	synctest.Test(t, func(t *testing.T) {
		c := testcluster.New(t, testcluster.Config{})
		c.Advance(openedAfter)

		n := open(t, c, path)
		verify(t, c, n)
		wantNoLosses(t, n)
	})
}

func writeStore(t *testing.T, c *testcluster.Cluster, path string) {
	t.Helper()

	cfg := service(true)
	cfg.DataDir, cfg.Durability = t.TempDir(), node.DurabilitySync

	n := c.Start(cfg)
	populate(t, c, n)
	c.Kill(n)
	pack(t, c.Dir(cfg.DataDir), path)
}

func openStore(t *testing.T, c *testcluster.Cluster, path string) *testcluster.Node {
	t.Helper()

	cfg := service(false)
	cfg.DataDir, cfg.Durability = unpack(t, path), node.DurabilitySync

	for name, want := range map[string]bool{"store.db": false, "store.db.log0": true} {
		content, err := os.ReadFile(filepath.Join(cfg.DataDir, name))
		if err != nil || bytes.Contains(content, []byte(lastKey)) != want {
			t.Fatalf("%s: %v; want the last write to be only in the log", name, err)
		}
	}

	return c.Start(cfg)
}

func writeCheckpoint(t *testing.T, c *testcluster.Cluster, path string) {
	t.Helper()

	cfg := service(true)
	cfg.DataDir, cfg.Checkpoint = t.TempDir(), true

	n := c.Start(cfg)
	populate(t, c, n)
	c.MustStop(n)
	pack(t, cfg.DataDir, path)
}

func openCheckpoint(t *testing.T, c *testcluster.Cluster, path string) *testcluster.Node {
	t.Helper()

	cfg := service(false)
	cfg.DataDir, cfg.Checkpoint = unpack(t, path), true

	return c.Start(cfg)
}

func writeBackup(t *testing.T, c *testcluster.Cluster, path string) {
	t.Helper()

	n := c.Start(service(true))
	populate(t, c, n)

	_, err := n.Admin().BackupToFile(t.Context(), path, nil)
	fleettest.Must(t, err)
}

func openBackup(t *testing.T, c *testcluster.Cluster, path string) *testcluster.Node {
	t.Helper()

	return restore(t, c.Start(service(false)), path)
}

func restore(t *testing.T, n *testcluster.Node, path string) *testcluster.Node {
	t.Helper()

	file, err := os.ReadFile(path)
	fleettest.Must(t, err)

	_, err = n.Admin().Restore(t.Context(), bytes.NewReader(file), int64(len(file)), admin.RestoreOptions{}, nil)
	fleettest.Must(t, err)

	return n
}

// pack archives a data directory, which is mostly preallocated space.
func pack(t *testing.T, dir, path string) {
	t.Helper()

	var archive bytes.Buffer

	w := zip.NewWriter(&archive)
	fleettest.Must(t, errors.Join(w.AddFS(os.DirFS(dir)), w.Close()))
	fleettest.Must(t, os.WriteFile(path, archive.Bytes(), 0o600))
}

func unpack(t *testing.T, path string) string {
	t.Helper()

	archive, err := zip.OpenReader(path)
	fleettest.Must(t, err)

	defer archive.Close()

	dir := t.TempDir()
	fleettest.Must(t, os.CopyFS(dir, archive))

	return dir
}
