package docs_test

import (
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// tools are the targets of the Makefile that are not suites. Any other target must be run by a script.
var tools = []string{
	"help", "help-all", "check", "ci", "nightly", "bench", "docs", "golden", "fmt", "demo", "dist",
	"image", "cookie", "compose", "up", "next", "rollout", "undo", "down", "variables", "overlay",
}

// invocations returns the arguments of each call of make in a script, by target.
func invocations(t *testing.T, script string) map[string][]string {
	t.Helper()

	code := regexp.MustCompile(`(?m)(^|\s)#.*`).ReplaceAllString(read(t, script), "")
	calls := map[string][]string{}

	for _, m := range regexp.MustCompile(`\bmake ([a-z0-9][a-z0-9-]*)((?: +[A-Z_]+=(?:'[^']*'|"[^"]*"|\S)*)*)`).FindAllStringSubmatch(code, -1) {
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

// A suite is a row of .ci/suites.
type suite struct {
	name, group, check string
	cost               int
	paths              []string
}

func suites(t *testing.T) (all []suite) {
	t.Helper()

	for _, row := range regexp.MustCompile(`(?m)^([^#\s]+) +(\S+) +(\S+) *(\S*)(.*)$`).FindAllStringSubmatch(read(t, ".ci/suites"), -1) {
		s := suite{name: row[1], group: row[2], check: row[4], paths: strings.Fields(row[5])}
		s.cost, _ = strconv.Atoi(row[3])
		if s.cost < 1 && s.check != "night" {
			t.Errorf(".ci/suites: %s has the cost %q, want a positive number", s.name, row[3])
		}

		all = append(all, s)
	}

	return all
}

// With [TestEverySuiteRuns], this shows that each test runs always, nightly, or within maxGroups turns.
func TestEverySectionRunsAlwaysOrInOneGroup(t *testing.T) {
	const maxGroups = 16

	unlisted := matches(`(?m)^ *section (\S+) \d`, read(t, ".ci/run"))

	var always []string

	for _, s := range suites(t) {
		if s.check == "night" {
			continue
		}

		if !unlisted[s.name] {
			t.Errorf(".ci/suites: %s is listed twice, or is not a section of .ci/run", s.name)
		}

		delete(unlisted, s.name)

		if group, _ := strconv.Atoi(s.group); s.group == "always" {
			always = append(always, s.name)
		} else if group < 1 || group > maxGroups {
			t.Errorf(".ci/suites: %s is in the group %q, want 1 to %d", s.name, s.group, maxGroups)
		}
	}

	for name := range unlisted {
		t.Errorf(".ci/suites lacks the section %s, so no turn runs it", name)
	}

	if want := []string{"build", "api", "lint", "tests", "swarm", "applications", "sick", "e2e", "demo-released"}; !slices.Equal(always, want) {
		t.Errorf("the sections that always run are %q, want %q", always, want)
	}
}

func TestEveryGroupFitsTheBudget(t *testing.T) {
	const budget = 60

	if got := matches(`(?m)^budget +(\d+)$`, read(t, ".ci/rotation")); len(got) != 1 || !got[strconv.Itoa(budget)] {
		t.Errorf(".ci/rotation has the budget %v, want %d", got, budget)
	}

	costs := map[string]int{}
	for _, s := range suites(t) {
		costs[s.group] += s.cost
	}

	for group, cost := range costs {
		if total := costs["always"] + cost; group != "always" && total > budget {
			t.Errorf("group %s costs %d CPU minutes with the sections that always run, want at most %d", group, total, budget)
		}
	}
}

// A path that is moved, or a section that is renamed, must not silently drop out of the selection by changed paths.
func TestSuitesOfChangedPathsExist(t *testing.T) {
	scripts := map[string]string{"": ".ci/run", "here": ".ci/run", "ci": ".ci/run", "night": ".ci/nightly"}

	for _, s := range suites(t) {
		if script := scripts[s.check]; script == "" || !strings.Contains(read(t, script), "section "+s.name+" ") {
			t.Errorf(".ci/suites: %s is not a section of the script that the mark %q stands for", s.name, s.check)
		}

		for _, path := range s.paths {
			if _, err := os.Stat(path); err != nil {
				t.Errorf(".ci/suites: %s: %v", s.name, err)
			}
		}
	}
}
