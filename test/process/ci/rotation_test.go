//go:build programs && linux

package ci_test

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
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

// sections runs .ci/run at a turn, and returns the sections that passed and the call of the combined simulation.
func sections(t *testing.T, turn int, args ...string) (passed []string, swarm string) {
	t.Helper()

	m := newMachine(t, nil)
	m.stubTools("none")
	m.stub("mknod", "")
	m.setTurn(fmt.Sprint(turn))

	output, ok := m.run("bash", append([]string{".ci/run"}, args...)...)
	if !ok {
		t.Fatalf("the script failed:\n%s", output)
	}

	for _, line := range regexp.MustCompile(`(?m)^=== (\S+): passed`).FindAllStringSubmatch(output, -1) {
		passed = append(passed, line[1])
	}

	slices.Sort(passed)

	return passed, strings.Join(m.called("make swarm"), "\n")
}

func TestScriptRunsEverySectionInFourTurns(t *testing.T) {
	t.Parallel()

	const first, turns = 4, 4

	runs, seeds := map[string]int{}, map[string]bool{}

	for turn := first; turn < first+turns; turn++ {
		passed, swarm := sections(t, turn)
		seeds[swarm] = true

		for _, name := range passed {
			runs[name]++
		}

		named, again := sections(t, turn, fmt.Sprint("group-", turn%turns+1))
		if !slices.Equal(named, passed) || again != swarm {
			t.Errorf("turn %d runs %q with %q, but its group by name %q with %q", turn, passed, swarm, named, again)
		}
	}

	if len(seeds) != turns || runs["tests"] != turns || runs["race"] != 1 {
		t.Errorf("the seeds are %v and the runs %v; want new seeds and the tests in each turn, and the race detector once", seeds, runs)
	}

	all, _ := sections(t, first, "all")
	if diff := cmp.Diff(all, slices.Sorted(maps.Keys(runs))); diff != "" {
		t.Errorf("sections (-all +turns):\n%s", diff)
	}

	script, _ := newMachine(t, nil).run("cat", ".ci/run")
	if declared := regexp.MustCompile(`(?m)^ *section `).FindAllString(script, -1); len(all) != len(declared) {
		t.Errorf("%d of %d sections ran: %q", len(all), len(declared), all)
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
