//go:build postgres

package stored_test

import (
	"bytes"
	"cmp"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"testing"
	"testing/synctest"

	"github.com/segue-cluster/segue/internal/testkit/fleet/fleettest"
	"github.com/segue-cluster/segue/internal/testkit/pgtest"
	"github.com/segue-cluster/segue/internal/testkit/testcluster"
	"github.com/segue-cluster/segue/node"
	"github.com/segue-cluster/segue/store/pgstore"
)

// dumpFile lies beside the data directories of the killed cluster.
const dumpFile = "dump.sql"

// dumpNoise matches the comments and psql commands of a dump, which depend on the installation.
var dumpNoise = regexp.MustCompile(`(?m)^(--.*|\\(un)?restrict .*)\n`)

func TestPostgresReleasedDumpsOpen(t *testing.T) {
	t.Parallel()

	forEachReleased(t, postgresFile, postgresSince, checkPostgres)
}

func TestPostgresCurrentDumpOpens(t *testing.T) {
	t.Parallel()

	path := filepath.Join(cmp.Or(*keep, t.TempDir()), postgresFile)
	dsn := pgtest.Start(t).DSN

	synctest.Test(t, func(t *testing.T) {
		f := onPostgres(t, dsn)
		root := f.run(t, testcluster.New(t, testcluster.Config{}))

		dump, err := exec.CommandContext(t.Context(), "pg_dump", "--no-owner", "--dbname="+dsn).Output()
		fleettest.Must(t, err)
		fleettest.Must(t, os.WriteFile(filepath.Join(root, dumpFile), dumpNoise.ReplaceAll(dump, nil), 0o600))
		pack(t, root, path)
	})

	checkPostgres(t, path)
}

// checkPostgres opens the database with the data directories of its cluster, and with new ones.
func checkPostgres(t *testing.T, path string) {
	t.Helper()

	server, stored := pgtest.Start(t), unpack(t, path)

	dump, err := os.ReadFile(filepath.Join(stored, dumpFile))
	fleettest.Must(t, err)

	for _, root := range []string{stored, t.TempDir()} {
		dsn := server.NewDatabase()
		load := exec.CommandContext(t.Context(), "psql", "--no-psqlrc", "--quiet", "--set=ON_ERROR_STOP=1", "--dbname="+dsn)
		load.Stdin = bytes.NewReader(dump)

		if out, err := load.CombinedOutput(); err != nil {
			t.Fatalf("psql: %v\n%s", err, out)
		}

		if root != stored { // the manual's step for a new cluster that lacks the former cookie
			server.Exec(dsn, "DELETE FROM segue_records WHERE shard = 2147483648 AND key >= 'i' AND key < 'j'")
		}

		synctest.Test(t, func(t *testing.T) { onPostgres(t, dsn).verify(t, root, path) })
	}
}

// onPostgres returns a cluster whose nodes share a database. Simulated time stands still while they wait for it.
func onPostgres(t *testing.T, dsn string) clusterFormat {
	t.Helper()

	db, err := pgstore.Open(dsn)
	fleettest.Must(t, err)
	t.Cleanup(func() { fleettest.Must(t, db.Close()) })

	return clusterFormat{base: node.Config{Durability: node.DurabilitySync, Store: db}}
}
