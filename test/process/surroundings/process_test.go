//go:build e2e

package surroundings_test

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/segue-cluster/segue/internal/base/clock"
	"github.com/segue-cluster/segue/internal/testkit/fleet/fleettest"
	"github.com/segue-cluster/segue/internal/testkit/ports"
)

const (
	patience = time.Minute // for anything that should take a moment
	keys     = 16
)

// A process is one node. Its fields up to stderr may be changed before it starts.
type process struct {
	args, env []string
	launcher  []string // a command that executes its arguments
	stderr    *os.File // Default: the file at logPath

	t                         *testing.T
	dir, logPath              string // dir is the working and the temporary directory
	bind, ops, gateway, admin string
	client                    *http.Client
	cmd                       *exec.Cmd
	exited                    chan struct{}
}

func must(t *testing.T, err error) {
	t.Helper()

	if err != nil {
		t.Fatal(err)
	}
}

// newProcess prepares a node that joins the seeds, or forms a cluster if there are none.
func newProcess(t *testing.T, cookie string, seeds ...string) *process {
	t.Helper()

	addrs, err := ports.Free(5)
	must(t, err)

	p := &process{
		t: t, dir: t.TempDir(), logPath: filepath.Join(t.TempDir(), "log"), bind: addrs[0], ops: addrs[2], gateway: addrs[3], admin: addrs[4],
		client: &http.Client{Timeout: patience, Transport: new(http.Transport)},
	}
	p.args = []string{
		"--cookie-file", cookie, "--bind", p.bind, "--data", addrs[1], "--ops", p.ops, "--gateway", p.gateway, "--admin", p.admin,
	}

	if len(seeds) > 0 {
		p.args = append(p.args, "--join", strings.Join(seeds, ","))
	}

	return p
}

func (p *process) launch() {
	p.t.Helper()

	log, err := os.Create(p.logPath)
	must(p.t, err)

	defer log.Close()

	self := fleettest.Self(append(p.env, "TMPDIR="+p.dir, "SEGUE_VOLATILE=true"), p.args...)
	self.Args[0], err = os.Executable()
	must(p.t, err)

	args := slices.Concat(p.launcher, self.Args)
	cmd, exited := exec.CommandContext(p.t.Context(), args[0], args[1:]...), make(chan struct{})
	cmd.Dir, cmd.Env = p.dir, self.Env
	cmd.Stderr = log

	if p.stderr != nil {
		cmd.Stderr = p.stderr
	}

	must(p.t, cmd.Start())
	p.cmd, p.exited = cmd, exited

	go func() {
		cmd.Wait()
		close(exited)
	}()

	p.t.Cleanup(func() {
		<-exited

		if p.t.Failed() {
			p.t.Logf("%s: %v\n%s", p.bind, cmd.ProcessState, p.log())
		}
	})
}

// start returns once the node is ready.
func (p *process) start() *process {
	p.t.Helper()
	p.launch()
	p.await("readiness", func() bool {
		_, err := p.request(http.MethodGet, p.ops, "/readyz")

		return err == nil
	})

	return p
}

// await fails if the process exits first.
func (p *process) await(what string, done func() bool) {
	p.t.Helper()

	ctx, cancel := context.WithTimeout(p.t.Context(), patience)
	defer cancel()

	for !done() {
		select {
		case <-p.exited:
			p.t.Fatalf("%s ended before %s: %v", p.bind, what, p.cmd.ProcessState)
		default:
		}

		if !clock.Pause(ctx, 50*time.Millisecond) {
			p.t.Fatalf("%s: timed out waiting for %s", p.bind, what)
		}
	}
}

func (p *process) exitCode() int {
	p.t.Helper()

	select {
	case <-p.exited:
	case <-time.After(patience):
		p.t.Fatalf("%s does not exit", p.bind)
	}

	return p.cmd.ProcessState.ExitCode()
}

func (p *process) stop() {
	p.t.Helper()
	must(p.t, p.cmd.Process.Signal(syscall.SIGTERM))

	if p.exitCode() != 0 {
		p.t.Fatalf("%s: %v", p.bind, p.cmd.ProcessState)
	}
}

func (p *process) log() string {
	text, _ := os.ReadFile(p.logPath)

	return string(text)
}

func (p *process) request(method, addr, path string) (string, error) {
	req, err := http.NewRequestWithContext(p.t.Context(), method, "http://"+addr+path, strings.NewReader("{}"))
	if err != nil {
		return "", err
	}

	req.Header.Set("Content-Type", "application/json")

	resp, err := p.client.Do(req)
	if err != nil {
		return "", err
	}
	defer resp.Body.Close()

	body, err := io.ReadAll(resp.Body)
	if err == nil && resp.StatusCode != http.StatusOK {
		err = fmt.Errorf("%s: %s: %s", path, resp.Status, body)
	}

	return strings.TrimSpace(string(body)), err
}

// do runs a handler that leaves the counters alone.
func (p *process) do(message string) {
	p.t.Helper()

	_, err := p.request(http.MethodPost, p.gateway, "/v1/call/counter/other/"+message)
	must(p.t, err)
}

// add increments all counters, and checks their new value.
func (p *process) add(want int) {
	p.t.Helper()

	for key := range keys {
		got, err := p.request(http.MethodPost, p.gateway, fmt.Sprintf("/v1/call/counter/%d/add", key))
		if err != nil || got != fmt.Sprintf(`{"N":%d}`, want) {
			p.t.Fatalf("counter %d at %s = %s, %v; want %d", key, p.bind, got, err, want)
		}
	}
}

var droppedLines = regexp.MustCompile(`\nsegue_log_dropped_lines_total [1-9]`)

func (p *process) awaitDroppedLines() {
	p.t.Helper()
	p.await("a count of dropped lines", func() bool {
		metrics, _ := p.request(http.MethodGet, p.ops, "/metrics")

		return droppedLines.MatchString(metrics)
	})
}

// pipeLog makes the process log to a pipe, and returns its other end.
func (p *process) pipeLog() *os.File {
	p.t.Helper()

	r, w, err := os.Pipe()
	must(p.t, err)
	p.t.Cleanup(func() {
		r.Close()
		w.Close()
	})

	p.stderr = w

	return r
}
