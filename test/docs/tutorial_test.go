//go:build e2e

package docs_test

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/segue-cluster/segue/internal/ports"
)

// TestTutorial runs the tutorial in one shell in an empty directory. It departs
// from the text only in using free ports.
func TestTutorial(t *testing.T) {
	script, outputs := tutorialScript(t, withFreePorts(t, read(t, "docs/tutorial.md")))
	if len(outputs) == 0 {
		t.Fatal("the tutorial shows no output")
	}

	checkout, err := os.Getwd()
	if err != nil {
		t.Fatal(err)
	}

	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()

	bin := t.TempDir()
	shell := exec.CommandContext(ctx, "bash", "-euo", "pipefail", "-c", script)
	shell.Dir, shell.WaitDelay = t.TempDir(), time.Second
	shell.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	shell.Env = append(shell.Environ(), "CHECKOUT="+checkout, "GOBIN="+bin, "PATH="+bin+":"+os.Getenv("PATH"), "GOWORK=off")

	out, err := shell.CombinedOutput()
	if err != nil {
		if shell.Process != nil {
			syscall.Kill(-shell.Process.Pid, syscall.SIGKILL) // the nodes in the background
		}

		logs, _ := filepath.Glob(filepath.Join(shell.Dir, "*", "*.log"))
		for _, name := range logs {
			t.Logf("%s:\n%s", name, read(t, name))
		}

		t.Fatalf("the tutorial failed: %v\n%s", err, out)
	}

	t.Logf("output:\n%s", out)

	rest := string(out)

	for _, want := range outputs {
		var found bool
		if _, rest, found = strings.Cut(rest, want); !found {
			t.Fatalf("the output lacks %s, or has it too early", want)
		}
	}
}

// tutorialScript turns sh blocks into commands, go blocks into the files named
// just before them, and text blocks into expected output.
func tutorialScript(t *testing.T, page string) (script string, outputs []string) {
	t.Helper()

	var b strings.Builder

	block := regexp.MustCompile("(?s)(?:`([\\w.]+)`:\n\n)?```(\\w*)\n(.*?)```")
	for _, m := range block.FindAllStringSubmatch(page, -1) {
		switch file, language, body := m[1], m[2], m[3]; {
		case language == "sh":
			b.WriteString(body)
		case language == "go" && file != "":
			fmt.Fprintf(&b, "cat >%s <<'EOF'\n%sEOF\n", file, body)
		case language == "text":
			outputs = append(outputs, strings.TrimSpace(body))
		default:
			t.Fatalf("cannot run this block:\n%s", m[0])
		}
	}

	return b.String(), outputs
}

func withFreePorts(t *testing.T, page string) string {
	t.Helper()

	var pairs []string

	for addr := range matches(`(127\.0\.0\.1:\d+)`, page) {
		free, err := ports.Free(1)
		if err != nil {
			t.Fatal(err)
		}

		pairs = append(pairs, addr, free[0])
	}

	return strings.NewReplacer(pairs...).Replace(page)
}
