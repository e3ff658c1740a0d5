package fleettest

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/segue-cluster/segue/internal/testkit/fleet"
)

// selfVariable is set for the processes of [Self].
const selfVariable = "FLEETTEST_SELF"

var (
	sharedDir string   // the parent of the directories of [Shared]
	builds    sync.Map // of *sharedBuild, by name
)

type sharedBuild struct {
	once sync.Once
	dir  string
}

// Main is the body of TestMain for a package that uses [Shared] or [Self]. Program is the main function
// of the processes of Self, or nil.
func Main(m *testing.M, program func() error) {
	var err error

	if os.Getenv(selfVariable) != "" {
		err = program()
	} else {
		err = runTests(m)
	}

	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1) //nolint:forbidigo // Main acts as the test binary's main function
	}
}

func runTests(m *testing.M) (err error) {
	sharedDir, err = os.MkdirTemp("", "segue-programs-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(sharedDir)

	m.Run() // its result becomes the exit status

	return nil
}

// Self returns a command that reruns the test binary as the program given to [Main], so that no separate binary
// has to be built.
func Self(env []string, args ...string) fleet.Command {
	return fleet.Command{Args: append([]string{os.Args[0]}, args...), Env: append([]string{selfVariable + "=1"}, env...)}
}

// Run is [fleet.Output]. It also works during the test's cleanup.
func Run(tb testing.TB, c fleet.Command) string {
	tb.Helper()

	out, err := fleet.Output(context.WithoutCancel(tb.Context()), c)
	Must(tb, err)

	return out
}

// Root is [fleet.Root].
func Root(tb testing.TB) string {
	tb.Helper()

	root, err := fleet.Root(tb.Context())
	Must(tb, err)

	return root
}

// Build compiles packages, named relative to [Root], and returns the directory of the programs.
func Build(tb testing.TB, packages ...string) string {
	tb.Helper()

	dir := tb.TempDir()
	Run(tb, fleet.Build(Root(tb), dir, packages...))

	return dir
}

// BuildIntegrations is like [Build] for the packages of the module examples/integrations, named relative to it.
func BuildIntegrations(tb testing.TB, packages ...string) string {
	tb.Helper()

	dir := tb.TempDir()
	Run(tb, fleet.Build(filepath.Join(Root(tb), "examples", "integrations"), dir, packages...))

	return dir
}

// Shared returns a directory for all tests of the package. The first call with a name runs build to
// fill it.
func Shared(tb testing.TB, name string, build func(dir string)) string {
	tb.Helper()

	entry, _ := builds.LoadOrStore(name, &sharedBuild{})
	b, _ := entry.(*sharedBuild)

	b.once.Do(func() {
		dir, err := os.MkdirTemp(sharedDir, name) //nolint:usetesting // later tests share the directory, so it must outlive this test
		Must(tb, err)
		build(dir)
		b.dir = dir
	})

	if b.dir == "" {
		tb.Fatalf("the build of %s failed in another test", name)
	}

	return b.dir
}

// previous serializes the builds of [Previous], so that parallel tests compile a program once.
var previous sync.Mutex

// Previous returns the path of a program as the previous release has it, which is the last entry of .ci/released.
// The package is named relative to the root of that release. All suites share one build, in dist/previous.
func Previous(tb testing.TB, pkg string) string {
	tb.Helper()

	previous.Lock()
	defer previous.Unlock()

	return runPrevious(tb, pkg)
}

// PreviousSource returns the directory with the sources of the previous release. Tests must not change it.
func PreviousSource(tb testing.TB) string {
	tb.Helper()

	return runPrevious(tb)
}

// runPrevious returns the path that the script .ci/previous prints last.
func runPrevious(tb testing.TB, args ...string) string {
	tb.Helper()

	out := strings.TrimSpace(Run(tb, fleet.Command{Args: append([]string{filepath.Join(Root(tb), ".ci", "previous")}, args...)}))

	return out[strings.LastIndex(out, "\n")+1:]
}
