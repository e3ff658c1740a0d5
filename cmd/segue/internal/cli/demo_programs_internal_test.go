//go:build programs

package cli

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/base/clock"
	"github.com/segue-cluster/segue/internal/testkit/demo"
	"github.com/segue-cluster/segue/internal/testkit/fleet/fleettest"
)

// demoTimeout bounds a small demonstration. It is reached only when one fails.
const demoTimeout = 2 * time.Minute

// TestDemo runs the demonstration with real nodes.
func TestDemo(t *testing.T) {
	t.Parallel()

	programs := fleettest.Build(t, "./examples/donation/...")

	t.Run("small", func(t *testing.T) {
		t.Parallel()
		demoSmall(t, programs)
	})
	t.Run("rehearsed", func(t *testing.T) {
		t.Parallel()
		demoRehearsed(t, programs)
	})
	t.Run("backup", func(t *testing.T) {
		t.Parallel()
		demoBackupRehearsed(t, programs)
	})
	t.Run("interrupted", func(t *testing.T) {
		t.Parallel()
		demoEnds(t, os.Interrupt, exitInterrupted)
	})
	t.Run("killed", func(t *testing.T) {
		t.Parallel()
		demoEnds(t, os.Kill, -1)
	})
}

func demoSmall(t *testing.T, programs string) {
	t.Helper()

	logs, file := filepath.Join(t.TempDir(), "logs"), filepath.Join(t.TempDir(), "out.json")
	a, out, errs := testApp(nil)

	// The demonstration fails by itself if a step stalls. A limit on all steps together would judge the machine's speed.
	code := a.run(t.Context(), []string{
		"demo", "--programs", programs, "--nodes", "1", "--processes", "60", "--requests-per-second", "200", "--to", "2.0.0",
		"--json", file, "--keep-logs", logs, "-o", "json",
	})
	if code != exitOK {
		t.Fatalf("exit code %d\n%s", code, errs)
	}

	b, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}

	if !bytes.Equal(b, out.Bytes()) {
		t.Errorf("the file is not what is printed:\n%s\n%s", b, out)
	}

	var r demo.Report
	if err := json.Unmarshal(b, &r); err != nil {
		t.Fatal(err)
	}

	for _, n := range [...]struct {
		name string
		some bool
	}{
		{"bytes", r.Bytes > 60*800},
		{"requests", r.Requests.Sent > 0 && r.Requests.P50MS > 0},
		{"writes", r.Writes.Acknowledged > 0},
		{"timers", r.Timers.Set > 0},
		{"messages", r.Messages.Sent > 0},
		{"changes that watchers saw", r.Watchers.Changes > 0},
		{"pauses", r.PauseMS.P50 > 0},
		{"gaps", r.GapMS.Max > 0},
		{"CPUs", r.Machine.CPUs > 0},
	} {
		if !n.some {
			t.Errorf("there are no or too few %s in\n%s", n.name, b)
		}
	}

	var phases []demo.Phase

	for _, p := range r.Phases {
		p.Seconds = 0
		phases = append(phases, p)
	}

	want := []demo.Phase{
		{Name: "rollout", Result: admin.Completed, Moved: 60},
		{Name: "undo", Result: admin.Completed, Moved: 60},
		{Name: "rollout again", Result: admin.Completed, Moved: 60},
	}
	if diff := cmp.Diff(want, phases); diff != "" {
		t.Errorf("phases (-want +got):\n%s", diff)
	}

	if r.Err() != nil || r.Timers.Fired != r.Timers.Set || r.Nodes != (demo.Nodes{Old: 1, New: 1}) {
		t.Errorf("the demonstration is not as promised: %v\n%s", r.Err(), b)
	}

	if found, err := filepath.Glob(filepath.Join(logs, "*.log")); err != nil || len(found) != 2 {
		t.Errorf("the logs that were kept are %v, %v, want 2", found, err)
	}
}

// demoEnds ends a demonstration in the middle: none of its nodes survives.
func demoEnds(t *testing.T, sig os.Signal, code int) {
	t.Helper()

	ctx, cancel := context.WithTimeout(t.Context(), demoTimeout)
	defer cancel()

	dir := t.TempDir()
	cmd := exec.CommandContext(ctx, "segue", "demo", "--nodes", "1", "--processes", "10", "--requests-per-second", "50")
	cmd.Dir, cmd.Env = dir, append(os.Environ(), "TMPDIR="+dir, "PATH="+dir) // neither sources nor Go

	stderr, err := cmd.StderrPipe()
	if err != nil {
		t.Fatal(err)
	}

	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}

	admins := awaitNodes(t, stderr, 2)

	if err := cmd.Process.Signal(sig); err != nil {
		t.Error(err)
	}

	said, _ := io.ReadAll(stderr)

	var exit *exec.ExitError
	if err := cmd.Wait(); !errors.As(err, &exit) || exit.ExitCode() != code {
		t.Errorf("it ends with %v, want code %d\n%s", err, code, said)
	}

	for _, addr := range admins {
		awaitGone(ctx, t, addr)
	}

	if left, err := os.ReadDir(dir); sig == os.Interrupt && (err != nil || len(left) > 0) {
		t.Errorf("it leaves %v, %v, want nothing", left, err)
	}
}

// awaitNodes reads until n nodes are reported, and returns where they listen.
func awaitNodes(t *testing.T, r io.Reader, n int) []string {
	t.Helper()

	var (
		admins []string
		said   strings.Builder
	)

	adminLine := regexp.MustCompile(`admin http://(\S+),`)

	for lines := bufio.NewScanner(r); len(admins) < n; {
		if !lines.Scan() {
			t.Fatalf("it ended early, having said\n%s", said.String())
		}

		said.WriteString(lines.Text() + "\n")

		if m := adminLine.FindStringSubmatch(lines.Text()); m != nil {
			admins = append(admins, m[1])
		}
	}

	return admins
}

// awaitGone waits until an address no longer accepts connections.
func awaitGone(ctx context.Context, t *testing.T, addr string) {
	t.Helper()

	var d net.Dialer

	for deadline := time.Now().Add(soon); ; {
		conn, err := d.DialContext(ctx, "tcp", addr)
		if errors.Is(err, syscall.ECONNREFUSED) {
			return
		}

		if err == nil {
			_ = conn.Close()
		}

		if time.Now().After(deadline) || !clock.Pause(ctx, 10*time.Millisecond) {
			t.Fatalf("a node still listens at %s: %v", addr, err)
		}
	}
}
