//go:build programs && linux

package ci_test

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/segue-cluster/segue/internal/testkit/fleet/fleettest"
)

// shellTools lists the only programs that a machine has, besides its stubs.
const shellTools = "awk bash cat chmod cut dirname env find flock git grep id mkdir mktemp nice paste rm sed seq sleep sort tail tar " +
	"timeout touch tr xargs"

// A machine has a repository with the scripts, whose branch follows the branch "upstream".
type machine struct {
	t         *testing.T
	repo, bin string
	calls     string // the file in which stubs record their calls
}

func newMachine(t *testing.T, files map[string]string) *machine {
	t.Helper()

	m := &machine{t: t, repo: t.TempDir(), bin: t.TempDir(), calls: filepath.Join(t.TempDir(), "calls")}

	for tool := range strings.FieldsSeq(shellTools) {
		m.install(tool)
	}

	fleettest.Must(t, os.CopyFS(filepath.Join(m.repo, ".ci"), os.DirFS(filepath.Join(fleettest.Root(t), ".ci"))))
	fleettest.Must(t, os.WriteFile(m.calls, nil, 0o600))

	m.git("init", "--initial-branch=main")
	m.write(map[string]string{
		".gitignore": "/dist/\n", "Makefile": "MODULES ?= otelsegue test/external test/platform/kubernetes\n",
		"otelsegue/go.mod": "", "test/external/go.mod": "", "test/platform/kubernetes/go.mod": "",
	})
	m.commit("Begin", files)

	head, _ := m.run("git", "rev-parse", "HEAD")
	m.commit("Release", map[string]string{".ci/released": head})
	m.git("branch", "upstream")
	m.git("branch", "--set-upstream-to=upstream")

	return m
}

// install gives the machine a real program.
func (m *machine) install(tool string) {
	m.t.Helper()

	path, err := exec.LookPath(tool)
	fleettest.Must(m.t, err)
	fleettest.Must(m.t, os.Symlink(path, filepath.Join(m.bin, tool)))
}

// stub gives the machine a program that records its call, and then runs a shell command.
func (m *machine) stub(tool, command string) {
	m.t.Helper()

	script := fmt.Sprintf("#!/bin/sh\necho \"%s $*\" >>%q\n%s\n", tool, m.calls, command)

	// A child process writes the file. Otherwise a fork in a parallel test could hold it open, which fails its execution.
	_, ok := m.run("bash", "-c", `printf %s "$1" >"$2" && chmod +x "$2"`, "stub", script, filepath.Join(m.bin, tool))
	if !ok {
		m.t.Fatalf("failed to write the stub of %s", tool)
	}
}

// stubTools adds stubs of go, make and the programs that need root. The make targets that match a shell pattern fail.
func (m *machine) stubTools(failing string) {
	m.t.Helper()

	started := filepath.Join(m.bin, "started")

	m.stub("go", "")
	m.stub("make", "case $1 in "+failing+") exit 1 ;; esac")
	m.stub("apt-get", "")
	m.stub("sudo", `shift; exec "$@"`)
	m.stub("dockerd", fmt.Sprintf("touch %q", started))
	m.stub("docker", fmt.Sprintf("[ -e %q ]", started))
}

func (m *machine) write(files map[string]string) {
	m.t.Helper()

	for name, text := range files {
		path := filepath.Join(m.repo, name)
		fleettest.Must(m.t, os.MkdirAll(filepath.Dir(path), 0o700))
		fleettest.Must(m.t, os.WriteFile(path, []byte(text), 0o600))
	}
}

func (m *machine) commit(subject string, files map[string]string) {
	m.t.Helper()
	m.write(files)
	m.git("add", "--all")
	m.git("-c", "user.name=test", "-c", "user.email=test@example.com", "commit", "--message", subject)
}

func (m *machine) git(args ...string) {
	m.t.Helper()

	if output, ok := m.run("git", args...); !ok {
		m.t.Fatalf("git %q: %s", args, output)
	}
}

// run runs a program of the machine in the repository, and reports whether it succeeded.
func (m *machine) run(tool string, args ...string) (output string, ok bool) {
	cmd := exec.CommandContext(m.t.Context(), filepath.Join(m.bin, tool), args...)
	cmd.Dir = m.repo
	// In a Git hook, variables such as GIT_DIR would direct the commands to the developer's repository.
	cmd.Env = slices.DeleteFunc(os.Environ(), func(v string) bool { return strings.HasPrefix(v, "GIT_") })
	cmd.Env = append(cmd.Env, "PATH="+m.bin, "BASE=", "GIT_CONFIG_GLOBAL="+os.DevNull)

	out, err := cmd.CombinedOutput()

	return string(out), err == nil
}

// called returns the recorded calls that begin with one of the prefixes.
func (m *machine) called(prefixes ...string) (calls []string) {
	m.t.Helper()

	all, err := os.ReadFile(m.calls)
	fleettest.Must(m.t, err)

	for line := range strings.Lines(string(all)) {
		for _, prefix := range prefixes {
			if strings.HasPrefix(line, prefix) {
				calls = append(calls, strings.TrimSpace(line))
			}
		}
	}

	return calls
}

func TestScriptTestsSpareTheCallersRepository(t *testing.T) {
	outside := t.TempDir()
	t.Setenv("GIT_DIR", outside)
	newMachine(t, nil)

	if files, err := os.ReadDir(outside); err != nil || len(files) > 0 {
		t.Errorf("GIT_DIR has %v, %v; want nothing", files, err)
	}
}
