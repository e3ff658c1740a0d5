package docs_test

import (
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// tools are the targets of the Makefile that are not suites. Any other target must be run by a script.
var tools = []string{
	"help", "help-all", "check", "ci", "nightly", "bench", "docs", "golden", "fmt", "demo", "dist", "api-record",
	"image", "cookie", "compose", "up", "next", "rollout", "undo", "down", "variables", "overlay",
}

// invocations returns the arguments of each call of make in a script, by target.
func invocations(t *testing.T, script string) map[string][]string {
	t.Helper()

	code := regexp.MustCompile(`(?m)(^|\s)#.*`).ReplaceAllString(read(t, script), "")
	calls := map[string][]string{}

	for _, m := range regexp.MustCompile(`\bmake ([a-z0-9][a-z0-9-]*)((?: +[A-Z]+=(?:'[^']*'|"[^"]*"|\S)+)*)`).FindAllStringSubmatch(code, -1) {
		calls[m[1]] = append(calls[m[1]], m[2])
	}

	return calls
}

// recipes returns the commands of each target of the Makefile.
func recipes(t *testing.T) map[string]string {
	t.Helper()

	all := map[string]string{}
	for _, m := range regexp.MustCompile(`(?m)^([a-z0-9-]+):.*\n((?:\t.*\n)*)`).FindAllStringSubmatch(read(t, "Makefile"), -1) {
		all[m[1]] += m[2]
	}

	return all
}

func TestEveryTargetRuns(t *testing.T) {
	targets := recipes(t)
	ci := invocations(t, ".ci/run")
	nightly := invocations(t, ".ci/nightly")

	for target := range targets {
		if !slices.Contains(tools, target) && len(ci[target])+len(nightly[target]) == 0 {
			t.Errorf("make %s is in neither .ci/run nor .ci/nightly", target)
		}
	}

	for _, target := range tools {
		if targets[target] == "" {
			t.Errorf("%s is listed as a tool, but the Makefile has no such target", target)
		}
	}
}

func TestSeedsAreFixedInCIAndFreshAtNight(t *testing.T) {
	ci, nightly := invocations(t, ".ci/run"), invocations(t, ".ci/nightly")
	seeded := func(args string) bool { return strings.Contains(args, ` SEED="$seed"`) }

	for target, recipe := range recipes(t) {
		if !strings.Contains(recipe, "$(SEED)") {
			continue
		}

		for _, args := range ci[target] {
			if !seeded(args) {
				t.Errorf(`.ci/run calls make %s%s without SEED="$seed"`, target, args)
			}
		}

		if !slices.ContainsFunc(nightly[target], seeded) {
			t.Errorf(`.ci/nightly does not call make %s SEED="$seed"`, target)
		}
	}
}

// With [TestEverySuiteRuns], this shows that each test runs always, in one group or nightly.
func TestEverySectionRunsAlwaysOrInOneGroup(t *testing.T) {
	const maxGroups = 4

	ungrouped := matches(`(?m)^ *section (\S+) \d`, read(t, ".ci/run"))
	groups := map[string]bool{}

	for _, row := range regexp.MustCompile(`(?m)^(group-\S+) +(.*)$`).FindAllStringSubmatch(read(t, ".ci/rotation"), -1) {
		groups[row[1]] = true

		for name := range strings.FieldsSeq(row[2]) {
			if !ungrouped[name] {
				t.Errorf(".ci/rotation: %s is listed twice, or is not a section of .ci/run", name)
			}

			delete(ungrouped, name)
		}
	}

	if len(groups) > maxGroups {
		t.Errorf(".ci/rotation has %d groups, want at most %d", len(groups), maxGroups)
	}

	always := []string{"api", "build", "demo-released", "e2e", "features", "lint", "scenarios", "sick", "swarm", "tests", "tutorial"}
	if got := slices.Sorted(maps.Keys(ungrouped)); !slices.Equal(got, always) {
		t.Errorf("the sections in no group of .ci/rotation are %q, want %q", got, always)
	}
}

// A path that is moved, or a section that is renamed, must not silently drop out of "make check".
func TestSuitesOfChangedPathsExist(t *testing.T) {
	rows := regexp.MustCompile(`(?m)^([^#\s]+) +(\S+) +(.*)$`).FindAllStringSubmatch(read(t, ".ci/suites"), -1)
	if len(rows) == 0 {
		t.Fatal(".ci/suites has no row")
	}

	scripts := map[string]string{"here": ".ci/run", "ci": ".ci/run", "night": ".ci/nightly"}

	for _, row := range rows {
		name, script := row[1], scripts[row[2]]
		if script == "" || !strings.Contains(read(t, script), "section "+name+" ") {
			t.Errorf(".ci/suites: %s is not a section of the script that the mark %q stands for", name, row[2])
		}

		for path := range strings.FieldsSeq(row[3]) {
			if _, err := os.Stat(path); err != nil {
				t.Errorf(".ci/suites: %s: %v", name, err)
			}
		}
	}
}
