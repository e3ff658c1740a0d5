//go:build programs && linux

package ci_test

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

func TestScriptProvidesOnlyWhatASectionNeeds(t *testing.T) {
	t.Parallel()

	const install = "apt-get install -y --no-remove --no-install-recommends "

	for section, want := range map[string][]string{
		"lint":         {"make lint"},
		"tests":        {"make test"},
		"race-node-2":  {install + "gcc libc6-dev", "make race SEED=1 RACE_TAGS= MODULES= PKG= SKIP=^Test[A-N]"},
		"race-swarm-1": {install + "gcc libc6-dev", "make race SEED=1 MODULES= PKG=./test/search/swarm RUN=^TestSwarm$$/[13579]$$"},
		"redis":        {install + "redis-server", "make redis"},
		"container":    {install + "docker-compose", "dockerd", "make container"},
	} {
		t.Run(section, func(t *testing.T) {
			t.Parallel()

			m := newMachine(t, nil)
			m.stubTools("none")
			m.setTurn("0")

			if output, ok := m.run("bash", ".ci/run", section); !ok {
				t.Errorf("the script failed:\n%s", output)
			}

			if diff := cmp.Diff(want, m.called("apt-get install", "dockerd", "make")); diff != "" {
				t.Errorf("calls (-want +got):\n%s", diff)
			}
		})
	}
}

func TestScriptProvidesWhatANightlyPartNeeds(t *testing.T) {
	t.Parallel()

	m := newMachine(t, nil)
	m.stubTools("none")

	output, _ := m.run("env", "SEED=1", "bash", ".ci/nightly", "peers")

	want := []string{"apt-get install -y --no-remove --no-install-recommends erlang-base redis-server", "make peers"}
	if diff := cmp.Diff(want, m.called("apt-get install", "dockerd", "make")); diff != "" {
		t.Errorf("calls (-want +got):\n%s\n%s", diff, output)
	}
}

func TestScriptEndsAtAFailedEarlyCheck(t *testing.T) {
	t.Parallel()

	for _, script := range []string{".ci/run", ".ci/check"} {
		for _, target := range []string{"build", "lint", "api"} {
			t.Run(script+" "+target, func(t *testing.T) {
				t.Parallel()

				m := newMachine(t, nil)
				m.stubTools(target)

				if output, ok := m.run("bash", script); ok || !strings.Contains(output, "FAILED: "+target) {
					t.Errorf("the script succeeded, or does not name the section:\n%s", output)
				}

				calls := m.called("apt-get", "dockerd", "make")
				if early := m.called("make build", "make lint", "make api", "make tidy"); !slices.Equal(calls, early) {
					t.Errorf("the calls are %q, want only the early checks", calls)
				}
			})
		}
	}
}

func TestScriptEndsWithTheFailedAssertions(t *testing.T) {
	t.Parallel()

	const failure = "    a_test.go:7: the assertion\n"

	m := newMachine(t, map[string]string{"output": "=== RUN   TestA\n" + failure + "--- FAIL: TestA (1.00s)\n=== CONT  TestB\n" +
		strings.Repeat("    b_test.go:9: progress\n", 100) + "--- PASS: TestB (2.00s)\n"})
	m.stub("go", "")
	m.stub("make", "cat output; exit 1")

	output, _ := m.run("bash", ".ci/run", "tests")
	if want := "=== tests:\n" + failure + "--- FAIL: TestA (1.00s)\nFAILED: tests"; !strings.Contains(output, want) {
		t.Errorf("the output lacks %q:\n%s", want, output)
	}
}

func TestScriptRefusesAnUnknownSectionAtOnce(t *testing.T) {
	t.Parallel()

	m := newMachine(t, nil)
	m.stubTools("none")

	output, ok := m.run("bash", ".ci/run", "lint", "lnit")
	if calls := m.called("make"); ok || !strings.Contains(output, "has no section 'lnit'") || len(calls) > 0 {
		t.Errorf("the script called %q and printed:\n%s", calls, output)
	}
}

// A lane that ends during a section must not add its CPU time to that section's.
func TestScriptCountsOnlyASectionsOwnCPUTime(t *testing.T) {
	t.Parallel()

	m := newMachine(t, map[string]string{".ci/two": `. .ci/sections
section busy 5 bash -c 'ulimit -t 2; while :; do :; done' &
section idle 5 bash -c 'until grep -q ^busy dist/two/times; do sleep 0.1; done; sleep 0.5'`})

	output, _ := m.run("bash", ".ci/two")
	times, _ := m.run("cat", "dist/two/times")

	if !regexp.MustCompile(`(?m)^busy .* [12]\nidle .* 0$`).MatchString(times) {
		t.Errorf("want CPU time only for the busy section:\n%s\n%s", times, output)
	}
}

// A suite that compiles and runs programs has ended before another suite with real processes starts.
func TestScriptRunsCompilingSuitesAlone(t *testing.T) {
	t.Parallel()

	m := newMachine(t, nil)
	m.stubTools("none")
	m.stub("make", `sleep 0.5; echo "end $1" >>"`+m.calls+`"`)

	output, _ := m.run("bash", ".ci/run", "installed", "programs", "e2e", "passivation")

	calls, want := m.called("make", "end"), []string{"make installed", "end installed", "make programs", "end programs"}
	if len(calls) != 2*len(want) || !slices.Equal(calls[:len(want)], want) {
		t.Errorf("the calls are %q, want %q and then the two other suites:\n%s", calls, want, output)
	}
}

// A running .ci/check keeps its failures if .ci/run starts meanwhile, and a second .ci/check is refused. The stub of make
// starts both in the section that follows the failed tests.
func TestScriptIsNotDisturbedByAnother(t *testing.T) {
	t.Parallel()

	m := newMachine(t, nil)
	m.stub("go", "")
	m.stub("make", `[ $1 != test ] || exit 1; [ $1 != race ] || { bash .ci/run lint; bash .ci/check 2>again; true; }`)

	output, ok := m.run("bash", ".ci/check")
	if ok || !strings.Contains(output, "FAILED: tests (") {
		t.Errorf("the check succeeded, or reports other failures than that of the tests:\n%s", output)
	}

	if again, _ := m.run("cat", "again"); !strings.Contains(again, "already running") {
		t.Errorf("the second check printed %q, want a refusal", again)
	}
}

func TestScriptIgnoresTheCallersSelection(t *testing.T) {
	t.Parallel()

	m := newMachine(t, nil)
	m.stub("go", "")
	m.stub("make", `[ -z "$PKG$MAKEFLAGS" ]`)

	if output, ok := m.run("env", "PKG=./a", "MAKEFLAGS=PKG=./a", "bash", ".ci/check"); !ok {
		t.Errorf("a section got the caller's packages:\n%s", output)
	}
}

func TestScriptGivesEachPackageToTheRaceDetectorOnce(t *testing.T) {
	t.Parallel()

	want := []string{"m/segue", "m/segue/cluster", "m/segue/cmd/segue", "m/segue/internal/a", "m/segue/node", "m/segue/node/internal/a"}

	m := newMachine(t, nil)
	m.stubTools("none")
	m.stub("go", `printf '%s\n' m/segue/test/a `+strings.Join(want, " "))

	output, _ := m.run("bash", ".ci/run", "race-node-1", "race-subsystems", "race-internal", "race-others")

	got := regexp.MustCompile(`m/\S+`).FindAllString(strings.Join(m.called("make race"), " "), -1)
	slices.Sort(got)

	if !slices.Equal(got, want) {
		t.Errorf("the packages are %q, want %q:\n%s", got, want, output)
	}
}

func TestScriptLeavesOutTheDefaultTests(t *testing.T) {
	t.Parallel()

	m := newMachine(t, map[string]string{
		"a_test.go": "func TestDefault(t *testing.T) {}\n",
		"b_test.go": "//go:build (scenarios || explore) && !race\n\nfunc TestB(t *testing.T) {}\nfunc helper() {}\n",
		"c_test.go": "//go:build e2e || scenarios\n\nfunc FuzzC(f *testing.F) {}\n",
		"d_test.go": "//go:build !scenarios\n\nfunc TestD(t *testing.T) {}\n",
	})
	m.stub("program", "")

	output, _ := m.run("bash", ".ci/tagged", "scenarios", "program", "-test.v")
	if diff := cmp.Diff([]string{"program -test.run=^(TestB|FuzzC)$ -test.v"}, m.called("program")); diff != "" {
		t.Errorf("calls (-want +got):\n%s\n%s", diff, output)
	}
}
