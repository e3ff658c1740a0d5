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

// A build is the version of Segue that test programs are compiled with: a released commit, or current.
type build string

const current build = "current"

func TestMain(m *testing.M) { fleettest.Main(m, nil) }

// released returns the released builds, oldest first.
func released(t *testing.T) (builds []build) {
	t.Helper()

	for _, commit := range fleettest.Released(t) {
		builds = append(builds, build(commit[:8]))
	}

	return builds
}

// oldest returns Segue 0.1.0. The later builds have stores and backups.
func oldest(t *testing.T) build {
	t.Helper()

	return released(t)[0]
}

// forEach runs a parallel subtest for each build.
func forEach(t *testing.T, builds []build, test func(t *testing.T, b build)) {
	t.Helper()

	if len(builds) == 0 {
		t.Fatal(".ci/released has no commit for this test")
	}

	for _, b := range builds {
		t.Run(string(b), func(t *testing.T) {
			t.Parallel()
			test(t, b)
		})
	}
}

// program returns the path of one release of the example.
func (b build) program(t *testing.T, release string) string {
	t.Helper()

	return b.path(t, "v"+release)
}

// postgres returns the path of one release of the example with its state in PostgreSQL.
func (b build) postgres(t *testing.T, release string) string {
	t.Helper()

	link := filepath.Join(t.TempDir(), "postgres-"+release)
	fleettest.Must(t, os.Symlink(b.path(t, "postgres"), link))

	return link
}

// path returns the path of a program. All tests share one build of each.
func (b build) path(t *testing.T, name string) string {
	t.Helper()

	dir := fleettest.Shared(t, string(b), func(dir string) {
		source := fleettest.Root(t)
		if b != current {
			source = fleettest.Checkout(t, string(b), testdata)
		}

		packages := []string{"./examples/donation/v1.0.0", "./examples/donation/v1.0.1"}
		if b != oldest(t) {
			packages = append(packages, testdata+"/postgres")
		}

		if b == oldest(t) || b == current {
			packages = append(packages, testdata+"/zones")
		}

		if b == current {
			packages = append(packages, testdata+"/flawed", testdata+"/configured")
		}

		fleettest.Run(t, fleet.Build(source, dir, packages...))
	})

	return filepath.Join(dir, name)
}
