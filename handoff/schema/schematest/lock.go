package schematest

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/internal/schema/lock"
	"github.com/segue-cluster/segue/internal/stateprobe"
	"github.com/segue-cluster/segue/internal/text/input"
)

// Lock checks a release's schemas against the state.lock in the test's directory, and that the
// fixtures in a directory are those that were frozen. The release is the one under
// development, which may change the versions that it froze itself. Call Lock after [Run],
// which writes fixtures. It also fails if the schemas come from kinds that a node would refuse.
//
//	schematest.Lock(t, "1.0.1", "testdata", node.Schemas(campaignKind())...)
//
// "segue state freeze" runs it to write the lock, state.md and state_guard.go.
func Lock(t *testing.T, release, fixtures string, schemas ...schema.Schema) {
	t.Helper()

	if stateprobe.Enabled() {
		if err := report(release, schemas); err != nil {
			t.Error(err)
		}

		return
	}

	self := ""
	if pc, _, _, ok := runtime.Caller(1); ok {
		self = packageOf(runtime.FuncForPC(pc).Name())
	}

	if err := syncFiles(".", self, lock.Release{Number: release, Schemas: schemas, Fixtures: sums(fixtures)}); err != nil {
		t.Error(err)
	}
}

// refusal returns why a node would refuse the kinds that the schemas come from, or nil.
func refusal(schemas []schema.Schema) error {
	var errs []error

	for _, s := range schemas {
		if r, ok := s.(stateprobe.Refused); ok {
			errs = append(errs, r.Refusal())
		}
	}

	return errors.Join(errs...)
}

// syncFiles checks that state.lock, state.md and state_guard.go in dir are up to date. With UPDATE_GOLDEN=1, it
// rewrites them.
func syncFiles(dir, self string, r lock.Release) error {
	if err := refusal(r.Schemas); err != nil {
		return fmt.Errorf("%w: %w", stateprobe.ErrCannotStart, err)
	}

	path := filepath.Join(dir, lock.Name)
	old := &lock.File{}

	text, err := os.ReadFile(path)
	if err == nil && len(text) > 0 {
		old, err = lock.Parse(string(text))
	}

	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("%s: %w", path, err)
	}

	next, err := old.Freeze(r)
	if err != nil {
		return err
	}

	guard, err := guardOf(dir, self, r.Schemas)
	if err != nil {
		return err
	}

	guardPath := filepath.Join(dir, guardName)

	return errors.Join(
		upToDate(path, asWritten(path, next.String(), stateprobe.HandlerLine)),
		upToDate(filepath.Join(dir, lock.PageName), next.Page()),
		upToDate(guardPath, asWritten(guardPath, guard, lineDirective)),
	)
}

// asWritten removes the lines with a prefix from want, if the file has none and is not being updated. Segue 0.6.0 wrote no
// such lines, and an upgrade of Segue must not fail a service's tests.
func asWritten(path, want, prefix string) string {
	have, _ := os.ReadFile(path) // upToDate reports an error
	if updating() || strings.Contains(string(have), "\n"+prefix) {
		return want
	}

	lines := slices.Collect(strings.Lines(want))

	return strings.Join(slices.DeleteFunc(lines, func(line string) bool { return strings.HasPrefix(line, prefix) }), "")
}

// upToDate returns an error if a file's content differs from want. With UPDATE_GOLDEN=1, it updates the file
// instead. An empty want stands for no file.
func upToDate(path, want string) error {
	got, err := os.ReadFile(path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("compare: %w", err)
	}

	have := input.Text(got)

	switch {
	case have == want:
		return nil
	case !updating():
		return fmt.Errorf(`%s is out of date from line %d: run "segue state freeze"`, path, differs(have, want))
	case want == "":
		err = os.Remove(path)
	default:
		err = os.WriteFile(path, []byte(want), 0o644) //nolint:gosec // world-readable, like any checked-in file
	}

	if err != nil {
		return fmt.Errorf("update: %w", err)
	}

	return nil
}

// differs returns the number of the first line in which a and b differ.
func differs(a, b string) int {
	x, y := strings.Split(a, "\n"), strings.Split(b, "\n")

	for i := range min(len(x), len(y)) {
		if x[i] != y[i] {
			return i + 1
		}
	}

	return min(len(x), len(y)) + 1
}

// sums returns a function that lists and hashes a version's fixtures under dir.
func sums(dir string) func(kind string, v schema.Version) ([]lock.Fixture, error) {
	return func(kind string, v schema.Version) ([]lock.Fixture, error) {
		var found []lock.Fixture

		for _, path := range list(versionDir(dir, kind, v)) {
			b, err := os.ReadFile(path)
			if err != nil {
				return nil, fmt.Errorf("a fixture: %w", err)
			}

			found = append(found, lock.Fixture{Name: strings.TrimSuffix(filepath.Base(path), suffix), Sum: sha256.Sum256(b)})
		}

		return found, nil
	}
}
