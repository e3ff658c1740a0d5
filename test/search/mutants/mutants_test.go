//go:build simulation

package mutants_test

import (
	"bytes"
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue/internal/testkit/fleet/fleettest"
)

// mutantVariable selects a mutant. It is no flag, because the variables of packages depend on it.
const mutantVariable = "MUTANT"

var (
	seed       = flag.Uint64("seed", 2, "of the workload")
	only       = flag.String("only", "", "run only the mutants whose change contains this text")
	deployed   = flag.Int("deployment", -1, "internal: run this deployment")
	resultFile = flag.String("result", "", "internal: write its result here")
)

// A score counts mutants.
type score struct {
	refused          int // before any comparison
	harmless, warned int // they change nothing under the workload; the gate stops the latter anyway
	stopped, missed  int
}

func TestMutantsAreStopped(t *testing.T) {
	if *deployed >= 0 {
		synctest.Test(t, func(t *testing.T) {
			deployments[*deployed].run(t, func(r result) {
				text, err := json.Marshal(r) //nolint:musttag // only this program reads it
				fleettest.Must(t, err)
				fleettest.Must(t, os.WriteFile(*resultFile, text, 0o600))
			})
		})

		return
	}

	program, list := build(t)
	stopped, harmful := 0, 0

	for i, d := range deployments {
		t.Run(d.name, func(t *testing.T) {
			s := scoreOf(t, d, list, func(mutant int) result { return execute(t, program, i, mutant) })
			stopped += s.stopped
			harmful += s.stopped + s.missed
			t.Logf("%+v", s)
		})
	}

	t.Logf("the gate stopped %d of %d mutants that change a reply or a state", stopped, harmful)

	if harmful == 0 || stopped*100 < harmful*90 {
		t.Error("want at least 90%")
	}
}

func scoreOf(t *testing.T, d deployment, list []mutant, run func(mutant int) result) (s score) {
	t.Helper()

	// What varies between two runs is random, and the differences of an upgrade count as accepted.
	right, again := run(0), run(0)
	random, accepted := changes(right, again), slices.Concat(right.Differences, again.Differences)

	if len(right.Observed) == 0 || len(random) > len(right.Observed)/10 || (d.from == d.to && len(accepted) > 0) {
		t.Fatalf("without a mutant, %d of %d values vary, and the gate finds %q", len(random), len(right.Observed), accepted)
	}

	t.Logf("%d values, %d of them random; accepted: %q", len(right.Observed), len(random), right.Differences)

	for i, m := range list {
		if m.step == (d.from == d.to) || !strings.Contains(m.change, *only) || !d.mutates(m.file) {
			continue
		}

		r := run(i + 1)
		changed, found := without(changes(right, r), random), without(r.Differences, accepted)

		switch {
		case r.Refused:
			s.refused++
		case len(changed) == 0 && len(found) == 0:
			s.harmless++
		case len(changed) == 0:
			s.warned++
		case len(found) > 0:
			s.stopped++
		default:
			s.missed++
			at := changed[0]
			t.Logf("missed %s:%d: %s changes %d values, first %s from %.20q to %.20q",
				m.file, m.line, m.change, len(changed), at, right.Observed[at], r.Observed[at])
		}
	}

	return s
}

func without(list, others []string) []string {
	return slices.DeleteFunc(list, func(s string) bool { return slices.Contains(others, s) })
}

// changes returns the paths at which two runs differ.
func changes(a, b result) (paths []string) {
	for _, r := range []result{a, b} {
		for name := range r.Observed {
			if a.Observed[name] != b.Observed[name] {
				paths = append(paths, name)
			}
		}
	}

	slices.Sort(paths)

	return slices.Compact(paths)
}

// execute runs a deployment in a process of its own. Mutant 0 is the original code.
func execute(t *testing.T, program string, deployment, mutant int) (r result) {
	t.Helper()

	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()

	file := filepath.Join(t.TempDir(), "result")
	defer os.Remove(file)

	cmd := exec.CommandContext(ctx, program, fmt.Sprint("-deployment=", deployment), fmt.Sprint("-seed=", *seed), "-result", file)
	cmd.Env = append(os.Environ(), fmt.Sprint(mutantVariable, "=", mutant))
	out, failed := cmd.CombinedOutput()

	text, err := os.ReadFile(file)

	switch {
	case err != nil && bytes.Contains(out, []byte("panic: ")) && bytes.Contains(out, []byte(".init(")):
		return result{Refused: true}
	case err != nil:
		t.Fatalf("mutant %d has no verdict: %v\n%s", mutant, failed, out)
	case failed != nil:
		t.Logf("mutant %d failed after its verdict: %.300s", mutant, strings.Join(strings.Fields(string(out)), " "))
	}

	fleettest.Must(t, json.Unmarshal(text, &r)) //nolint:musttag // only this program writes it

	return r
}
