//go:build programs

package cli

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/segue-cluster/segue/cmd/segue/internal/bench"
)

// The built program runs a benchmark: it starts copies of itself as nodes.
func TestBenchCalls(t *testing.T) {
	t.Parallel()

	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()

	var out, errs bytes.Buffer

	dir, file := t.TempDir(), filepath.Join(t.TempDir(), "out.json")
	cmd := exec.CommandContext(ctx, "segue", "bench", "calls", "--runs", "1", "--duration", "50ms", "--json", file)
	cmd.Env = append(os.Environ(), "TMPDIR="+dir)
	cmd.Stdout = &out
	cmd.Stderr = &errs

	if err := cmd.Run(); err != nil {
		t.Fatalf("%v\n%s", err, errs.String())
	}

	b, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}

	var r bench.Report
	if err := json.Unmarshal(b, &r); err != nil {
		t.Fatal(err)
	}

	for _, name := range []string{"calls.local.cpu", "calls.remote.cpu"} {
		if f := r.Figure(name); f == nil || f.Median <= 0 || f.Unit != "us" || f.Sample == 0 {
			t.Errorf("%s is %+v, want a time", name, f)
		}

		if !strings.Contains(out.String(), name) {
			t.Errorf("%s is not in the table:\n%s", name, out.String())
		}
	}

	if left, err := os.ReadDir(dir); err != nil || len(left) > 0 {
		t.Errorf("it leaves %v, %v, want nothing", left, err)
	}
}

// A benchmark that is cut off shows what it has measured.
func TestBenchIsCutOff(t *testing.T) {
	t.Parallel()

	file := filepath.Join(t.TempDir(), "out.json")
	cmd := exec.CommandContext(t.Context(), "segue", "bench", "calls", "--runs", "100", "--duration", "50ms", "--timeout", "2s", "--json", file)

	out, err := cmd.CombinedOutput()

	var exit *exec.ExitError
	if !errors.As(err, &exit) || exit.ExitCode() != exitTimeout {
		t.Errorf("it ends with %v, want code %d\n%s", err, exitTimeout, out)
	}

	var r bench.Report
	if b, err := os.ReadFile(file); err != nil || json.Unmarshal(b, &r) != nil || r.Figure("machine.msgpack.encode") == nil {
		t.Errorf("the file has %s, %v, want figures", b, err)
	}
}
