//go:build programs && linux

package ci_test

import (
	"fmt"
	"maps"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

// setTurn replaces the turn in .ci/rotation.
func (m *machine) setTurn(turn string) {
	m.t.Helper()

	rotation, _ := m.run("cat", ".ci/rotation")
	m.write(map[string]string{".ci/rotation": regexp.MustCompile(`(?m)^turn .*$`).ReplaceAllString(rotation, "turn "+turn)})
}

// plan returns the sections that .ci/run would run, and those of changed paths that it would leave to later turns.
func (m *machine) plan(args ...string) (selected, left []string) {
	m.t.Helper()

	output, _ := m.run("bash", append([]string{".ci/run", "plan"}, args...)...)

	lists := regexp.MustCompile(`Selected, .*: (.*)\n.* changed: (.*)\n`).FindStringSubmatch(output)
	if lists == nil {
		m.t.Fatalf("the script printed no plan:\n%s", output)
	}

	return strings.Fields(lists[1]), strings.Fields(lists[2])
}

// sections runs .ci/run, and returns the sections that passed.
func (m *machine) sections(args ...string) (passed []string) {
	m.t.Helper()
	m.stubTools("none")
	m.stub("mknod", "")

	output, ok := m.run("bash", append([]string{".ci/run"}, args...)...)
	if !ok {
		m.t.Fatalf("the script failed:\n%s", output)
	}

	for _, line := range regexp.MustCompile(`(?m)^=== (\S+): passed`).FindAllStringSubmatch(output, -1) {
		passed = append(passed, line[1])
	}

	slices.Sort(passed)

	return passed
}

// Even if every path has changed, each turn keeps to the budget, and no section waits for longer than one cycle.
func TestScriptRunsEverySectionInOneCycle(t *testing.T) {
	t.Parallel()

	const turns, budget = 16, 60

	m := newMachine(t, nil)
	table, _ := m.run("cat", ".ci/suites")
	costs, runs := map[string]int{}, map[string]int{}

	for _, row := range regexp.MustCompile(`(?m)^([a-z]\S+) +\S+ +(\d+) *\S*(.*)$`).FindAllStringSubmatch(table, -1) {
		costs[row[1]], _ = strconv.Atoi(row[2])

		for path := range strings.FieldsSeq(row[3]) {
			if !strings.HasPrefix(path, ".ci") {
				m.write(map[string]string{path + "/changed": ""})
			}
		}
	}

	for turn := turns; turn < 2*turns; turn++ {
		m.setTurn(strconv.Itoa(turn))

		selected, left := m.plan()
		spent := 0

		for _, name := range selected {
			runs[name]++
			spent += costs[name]
		}

		if spent > budget || len(left) < 2 {
			t.Errorf("turn %d spends %d CPU minutes on %q, and leaves %q", turn, spent, selected, left)
		}

		if named, _ := m.plan(fmt.Sprint("group-", turn%turns+1)); !slices.Equal(named, selected) {
			t.Errorf("turn %d selects %q, but its group by name %q", turn, selected, named)
		}
	}

	if runs["tests"] != turns || runs["race-node-1"] != 1 {
		t.Errorf("the runs are %v; want the tests in each turn, and the race detector once", runs)
	}

	all := m.sections("all")
	if diff := cmp.Diff(all, slices.Sorted(maps.Keys(runs))); diff != "" {
		t.Errorf("sections (-all +turns):\n%s", diff)
	}

	script, _ := m.run("cat", ".ci/run")
	if declared := regexp.MustCompile(`(?m)^ *section `).FindAllString(script, -1); len(all) != len(declared) {
		t.Errorf("%d of %d sections ran: %q", len(all), len(declared), all)
	}
}

func TestScriptRunsItsPlanWithNewSeeds(t *testing.T) {
	t.Parallel()

	m := newMachine(t, nil)

	for _, turn := range []string{"2", "3"} {
		m.setTurn(turn)

		selected, _ := m.plan()
		if diff := cmp.Diff(slices.Sorted(slices.Values(selected)), m.sections()); diff != "" {
			t.Errorf("turn %s (-planned +passed):\n%s", turn, diff)
		}
	}

	if calls := m.called("make swarm"); len(calls) != 2 || calls[0] == calls[1] {
		t.Errorf("the calls of the swarm are %q, want new seeds in each turn", calls)
	}
}

func TestScriptPrefersTheSuitesOfChangedPaths(t *testing.T) {
	t.Parallel()

	m := newMachine(t, nil)
	m.write(map[string]string{".ci/suites": `tests always 30
scenarios-a 2 10 here a
scenarios-b 2 10 here b
scenarios-c 2 10 here c
redis 1 10
chart 2 10 here d
darwin 2 1 here e
`})

	for _, step := range []struct{ turn, changed, selected, left string }{
		{"0", "", "tests redis scenarios-b scenarios-c", "none"},
		{"2", "", "tests redis scenarios-c scenarios-a", "none"},
		{"2", "d", "tests redis chart scenarios-c", "none"},
		{"2", "b", "tests redis scenarios-b chart", "none"},
		{"2", "a", "tests redis scenarios-a scenarios-b", "chart"},
	} {
		m.setTurn(step.turn)
		m.write(map[string]string{filepath.Join(step.changed, "file"): ""})

		if selected, left := m.plan(); strings.Join(selected, " ") != step.selected || strings.Join(left, " ") != step.left {
			t.Errorf("%+v: the script selects %q and leaves %q", step, selected, left)
		}
	}
}

// A fresh clone has no upstream to compare with. A fix after the commit that began the turn must not hide earlier changes.
func TestScriptLintsAllSinceThePreviousTurn(t *testing.T) {
	t.Parallel()

	m := newMachine(t, nil)
	m.setTurn("1000")
	m.commit("Resolve an issue", map[string]string{"old/old.go": ""})
	m.commit("Work on the next", map[string]string{"a/a_test.go": ""})
	m.setTurn("1001")
	m.commit("Resolve that", map[string]string{"b/b.go": ""})
	m.commit("Fix it", map[string]string{"c/c.go": "", "otelsegue/o.go": ""})
	m.git("branch", "--force", "upstream")
	m.sections()

	if diff := cmp.Diff([]string{"make lint PKG=./a ./b ./c MODULES= otelsegue"}, m.called("make lint")); diff != "" {
		t.Errorf("calls (-want +got):\n%s", diff)
	}
}

func TestScriptRefusesAMalformedTurn(t *testing.T) {
	t.Parallel()

	for _, turn := range []string{"", "-1", "next", "1\nturn 2"} {
		m := newMachine(t, nil)
		m.stubTools("none")
		m.setTurn(turn)

		if output, ok := m.run("bash", ".ci/run"); ok || !strings.Contains(output, ".ci/rotation must have") {
			t.Errorf("turn %q: the script printed:\n%s", turn, output)
		}
	}
}
