//go:build programs && linux

package ci_test

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

func TestScriptChecksWhatChanged(t *testing.T) {
	t.Parallel()

	m := newMachine(t, map[string]string{"a/a.go": "", "b/b.go": "", "c/c.go": "", "d/d.go": "", "gone/gone.go": "", "same/same.go": ""})
	m.stubTools("none")
	m.stub("gcc", "")
	m.git("rm", "gone/gone.go")
	m.commit("Change", map[string]string{"a/testdata/x/main.go": "", "same/README.md": "", "deploy/helm/values.yaml": ""})
	m.write(map[string]string{
		"b/é.go": "", "c/c.go": "edited", "d/static/page.html": "", "otelsegue/new.go": "", "examples/integrations/kv/README.md": "",
	})

	output, ok := m.run("bash", ".ci/check")
	if !ok {
		t.Fatalf("the script failed:\n%s", output)
	}

	want := []string{
		"make lint PKG=./a ./b ./c ./d MODULES= otelsegue",
		"make test MODULES= otelsegue",
		"make race SEED=1 RACE_TAGS= PKG=./a ./b ./c ./d MODULES= otelsegue",
		"make chart",
	}

	got := m.called("make lint", "make test", "make scenarios", "make race", "make chart", "make redis", "make kubernetes", "apt-get", "docker")
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("calls (-want +got):\n%s", diff)
	}

	// The machine lacks redis-server, and the suite on Kubernetes is a nightly part.
	if !strings.Contains(output, ".ci/run redis\n") || !strings.Contains(output, ".ci/nightly kubernetes\n") {
		t.Errorf("the output does not name the suites that did not run:\n%s", output)
	}
}

func TestScriptTellsOtherModulesFromPackages(t *testing.T) {
	t.Parallel()

	m := newMachine(t, nil)
	m.stubTools("none")
	m.write(map[string]string{"a/a.go": "", "test/external/e2e/e.go": "", "test/platform/kubernetes/k.go": ""})

	output, _ := m.run("bash", ".ci/check")

	want := []string{"make lint PKG=./a MODULES= test/external test/platform/kubernetes"}
	if diff := cmp.Diff(want, m.called("make lint")); diff != "" {
		t.Errorf("calls (-want +got):\n%s\n%s", diff, output)
	}
}

func TestScriptFailsWithALateCheck(t *testing.T) {
	t.Parallel()

	for _, target := range []string{"test", "scenarios", "race", "swarm", "chart"} {
		t.Run(target, func(t *testing.T) {
			t.Parallel()

			m := newMachine(t, nil)
			m.stubTools(target)
			m.stub("gcc", "")
			m.write(map[string]string{"deploy/helm/values.yaml": "", "stream/stream.go": ""})

			output, ok := m.run("bash", ".ci/check")
			if ok || !strings.Contains(output, "FAILED: "+target) || strings.Contains(output, "PASSED") {
				t.Errorf("the script succeeded, or does not name the section:\n%s", output)
			}
		})
	}
}

func TestScriptFindsCommitsThatDoNotCompile(t *testing.T) {
	t.Parallel()

	m := newMachine(t, map[string]string{"go.mod": "module m\n", "m.go": "package m; var _ = upstreamIsBroken"})
	m.install("go")
	m.commit("Use f", map[string]string{"m.go": "package m; var _ = f"})
	m.commit("Add f", map[string]string{"f.go": "package m; func f() {}"})
	m.commit("Test g", map[string]string{"g_test.go": "//go:build scenarios\n\npackage m; var _ = g"})
	m.commit("Add g", map[string]string{"g.go": "package m; func g() {}"})

	output, ok := m.run("bash", ".ci/compile-commits", "upstream")
	if ok || strings.Contains(output, "Begin") {
		t.Errorf("the script succeeded, or compiled a commit of upstream:\n%s", output)
	}

	for _, want := range []string{"DOES NOT COMPILE: Use f", "compiles: Add f", "DOES NOT COMPILE: Test g", "compiles: Add g"} {
		if !strings.Contains(output, want) {
			t.Errorf("the output lacks %q:\n%s", want, output)
		}
	}
}
