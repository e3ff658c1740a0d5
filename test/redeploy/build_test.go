//go:build e2e

package redeploy_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
)

const (
	repository = "../.."
	testdata   = "./test/redeploy/testdata"
)

// A build has the test programs for one version of Segue.
type build struct {
	name    string
	compile func() (dir string, err error)
}

var (
	scratch string // holds the programs that the tests share

	current = build{"current", sync.OnceValues(func() (string, error) { return compile(repository, "current") })}

	released []build // the commits in .ci/released, oldest first
	oldest   build   // Segue 0.1.0
	durables []build // the later ones, which have stores and backups
)

func TestMain(m *testing.M) {
	commits, err := os.ReadFile(filepath.Join(repository, ".ci", "released"))
	if err == nil {
		scratch, err = os.MkdirTemp("", "segue-redeploy-")
	}

	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	defer os.RemoveAll(scratch)

	for commit := range strings.FieldsSeq(string(commits)) {
		released = append(released, build{commit[:8], sync.OnceValues(func() (string, error) { return compileCommit(commit) })})
	}

	oldest, durables = released[0], released[1:]

	m.Run()
}

// forEach runs a parallel subtest for each build.
func forEach(t *testing.T, builds []build, test func(t *testing.T, b build)) {
	t.Helper()

	if len(builds) == 0 {
		t.Fatal(".ci/released has no commit for this test")
	}

	for _, b := range builds {
		t.Run(b.name, func(t *testing.T) {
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
	if err := os.Symlink(b.path(t, "postgres"), link); err != nil {
		t.Fatal(err)
	}

	return link
}

func (b build) path(t *testing.T, name string) string {
	t.Helper()

	dir, err := b.compile()
	if err != nil {
		t.Fatal(err)
	}

	return filepath.Join(dir, name)
}

func compileCommit(commit string) (string, error) {
	source := filepath.Join(scratch, "source-"+commit)
	if err := execute(repository, "git", "archive", "--prefix="+filepath.Base(source)+"/", "-o", source+".tar", commit); err != nil {
		return "", fmt.Errorf("%w; in a shallow clone, run git fetch --unshallow", err)
	}

	if err := execute(scratch, "tar", "-xf", source+".tar"); err != nil {
		return "", err
	}

	programs := filepath.Join(source, testdata)
	if err := errors.Join(os.RemoveAll(programs), os.CopyFS(programs, os.DirFS(filepath.Join(repository, testdata)))); err != nil {
		return "", err
	}

	return compile(source, commit)
}

func compile(source, name string) (string, error) {
	dir := filepath.Join(scratch, name)

	args := []string{"build", "-o", dir + "/", "./examples/donation/v1.0.0", "./examples/donation/v1.0.1", testdata + "/zones"}
	if _, err := os.Stat(filepath.Join(source, "store", "pgstore")); err == nil {
		args = append(args, testdata+"/postgres")
	}

	return dir, execute(source, "go", args...)
}

func execute(dir, name string, args ...string) error {
	cmd := exec.CommandContext(context.Background(), name, args...)
	cmd.Dir = dir

	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("%v: %w: %s", cmd, err, out)
	}

	return nil
}
