//go:build e2e

package redeploy_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/segue-cluster/segue/internal/testkit/fleet"
	"github.com/segue-cluster/segue/internal/testkit/fleet/fleettest"
)

const testdata = "./test/process/redeploy/testdata"

// A build is the version of Segue that test programs are compiled with.
type build string

const (
	current  build = "current"
	previous build = "previous" // the last entry of .ci/released
)

func TestMain(m *testing.M) { fleettest.Main(m, nil) }

// program returns the path of one release of the example.
func (b build) program(t *testing.T, release string) string {
	t.Helper()

	return b.compile(t, "./examples/donation/v"+release)
}

// postgres returns the path of one release of the example with its state in PostgreSQL.
func (b build) postgres(t *testing.T, release string) string {
	t.Helper()

	link := filepath.Join(t.TempDir(), "postgres-"+release)
	fleettest.Must(t, os.Symlink(b.path(t, "postgres"), link))

	return link
}

// path returns the path of a program in testdata.
func (b build) path(t *testing.T, name string) string {
	t.Helper()

	return b.compile(t, testdata+"/"+name)
}

// compile returns the path of a package's program. All tests share one build of each.
func (b build) compile(t *testing.T, pkg string) string {
	t.Helper()

	if b == previous {
		return fleettest.Previous(t, pkg)
	}

	name := filepath.Base(pkg)
	dir := fleettest.Shared(t, name, func(dir string) { fleettest.Run(t, fleet.Build(fleettest.Root(t), dir, pkg)) })

	return filepath.Join(dir, name)
}
