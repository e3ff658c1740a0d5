//go:build e2e && linux

package passivation_test

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"runtime/metrics"
	"runtime/pprof"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/cluster/identity"
	"github.com/segue-cluster/segue/internal/ports"
	"github.com/segue-cluster/segue/node"
)

var (
	processes = flag.Int("processes", 100_000, "processes of 1 KiB")
	limitMiB  = flag.Int("limit", 96, "memory limit of each node, in MiB")
	shardsOf  = flag.String("shards", "256", "number of shards")
	profiles  = flag.String("profiles", "", "directory for heap profiles of each start of a node: at its peak, and the latest")
)

const (
	releaseVariable = "PASSIVATION_TEST_RELEASE"
	profileVariable = "PASSIVATION_TEST_PROFILES"
	callers         = 512
	sampled         = 20_000 // processes that a check reads
)

func TestMain(m *testing.M) {
	if release := os.Getenv(releaseVariable); release != "" {
		fmt.Fprintln(os.Stderr, serve(release))
		os.Exit(1)
	}

	os.Exit(m.Run())
}

// serve runs a node, and answers each command on standard input with a line.
func serve(release string) error {
	cfg, err := node.LoadConfig(os.Args[1:], nil, os.Stderr)
	if err != nil {
		return err
	}

	cfg.App, cfg.Release, cfg.Kinds = "jars", release, kinds(release)

	n, err := node.New(cfg)
	if err != nil {
		return err
	}

	if dir := os.Getenv(profileVariable); dir != "" {
		runtime.MemProfileRate = 64 << 10

		go profileHeap(filepath.Join(dir, fmt.Sprintf("%s-%d", release, os.Getpid())))
	}

	go func() {
		var (
			command     string
			count, step int
		)

		for {
			if _, err := fmt.Scanln(&command, &count, &step); err != nil {
				os.Exit(0) // the test has ended
			}

			fmt.Printf("%q\n", fmt.Sprint(visit(n, command, count, step)))
		}
	}()

	return n.Run(context.Background())
}

// profileHeap keeps a heap profile of the latest garbage collection, and of the one that found the most.
func profileHeap(prefix string) {
	live := []metrics.Sample{{Name: "/gc/heap/live:bytes"}}

	var peak uint64

	for tick := 0; ; tick++ {
		time.Sleep(50 * time.Millisecond)
		metrics.Read(live)

		name := prefix + "-latest.heap"
		if now := live[0].Value.Uint64(); now > peak+peak/32 {
			name, peak = prefix+"-peak.heap", now
		} else if tick%40 != 0 {
			continue
		}

		var profile bytes.Buffer
		if err := errors.Join(pprof.WriteHeapProfile(&profile), os.WriteFile(name, profile.Bytes(), 0o600)); err != nil {
			fmt.Fprintln(os.Stderr, err)
		}
	}
}

// visit creates or checks every step-th jar. Jar i holds i.
func visit(n *node.Node, command string, count, step int) error {
	var (
		group sync.WaitGroup
		next  atomic.Int64
	)

	errs, padding := make([]error, callers), make([]byte, 1024)

	call := func(i int) (contents, error) {
		if command == "create" {
			return node.CallOnce[contents](context.Background(), n, "create", jar(i), deposit{N: int64(i), Padding: padding})
		}

		return node.Ask[contents](context.Background(), n, jar(i), "get", struct{}{})
	}

	for c := range callers {
		group.Go(func() {
			for i := int(next.Add(1)-1) * step; i < count && errs[c] == nil; i = int(next.Add(1)-1) * step {
				got, err := call(i)
				for try := 0; try < 100 && (errors.Is(err, segue.ErrMemoryLimit) || errors.Is(err, segue.ErrDeadline) || errors.Is(err, segue.ErrRetry)); try++ {
					time.Sleep(100 * time.Millisecond)

					got, err = call(i)
				}

				if err != nil || got.Sum != int64(i) {
					errs[c] = fmt.Errorf("%s holds %d: %w", jar(i), got.Sum, err)
				}
			}
		})
	}

	group.Wait()

	return errors.Join(errs...)
}

type machine struct {
	t       *testing.T
	release string
	args    []string
	addrs   []string // gossip, data, admin, ops
	peak    atomic.Int64
	pid     int
	spent   time.Duration // CPU time of this start in earlier phases

	kill     func()
	commands io.Writer
	answers  *bufio.Reader
}

func newMachine(t *testing.T, release, cookie string, flags ...string) *machine {
	t.Helper()

	addrs, err := ports.Free(4)
	if err != nil {
		t.Fatal(err)
	}

	m := &machine{t: t, release: release, addrs: addrs, args: append(flags,
		"--bind", addrs[0], "--data", addrs[1], "--admin", addrs[2], "--ops", addrs[3], "--cookie-file", cookie,
		"--data-dir", t.TempDir(), "--durability", "sync", "--log-level", "warn")}
	m.start()

	return m
}

func (m *machine) start() {
	cmd := exec.CommandContext(m.t.Context(), os.Args[0], m.args...)
	cmd.Env = append(os.Environ(), releaseVariable+"="+m.release, profileVariable+"="+*profiles, fmt.Sprintf("GOMEMLIMIT=%dMiB", *limitMiB))
	cmd.Stderr = os.Stderr

	commands, inErr := cmd.StdinPipe()
	answers, outErr := cmd.StdoutPipe()

	if err := errors.Join(inErr, outErr, cmd.Start()); err != nil {
		m.t.Fatal(err)
	}

	m.commands, m.answers, m.pid, m.spent = commands, bufio.NewReader(answers), cmd.Process.Pid, 0
	m.kill = sync.OnceFunc(func() {
		cmd.Process.Kill()
		cmd.Wait()
	})
	m.t.Cleanup(m.kill)

	go m.watchMemory(cmd.Process.Pid)

	m.await("readiness", func() bool {
		req, _ := http.NewRequestWithContext(m.t.Context(), http.MethodGet, "http://"+m.addrs[3]+"/readyz", nil)

		res, err := http.DefaultClient.Do(req)
		if err == nil {
			res.Body.Close()
		}

		return err == nil && res.StatusCode == http.StatusOK
	})
}

// watchMemory records the peak of anonymous memory. The store's pages are reclaimable cache.
func (m *machine) watchMemory(pid int) {
	for ; ; time.Sleep(50 * time.Millisecond) {
		status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
		_, rest, _ := strings.Cut(string(status), "RssAnon:")

		var kib int64
		if _, err := fmt.Sscan(rest, &kib); err != nil {
			return
		}

		m.peak.Store(max(m.peak.Load(), kib>>10))
	}
}

// cpuTime returns the CPU time that the node has used since the last call.
func (m *machine) cpuTime() time.Duration {
	const tick, userField = 10 * time.Millisecond, 11 // after the command's name

	stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", m.pid))
	if err != nil {
		m.t.Fatal(err)
	}

	var user, system time.Duration

	fields := strings.Fields(string(stat[bytes.LastIndexByte(stat, ')')+1:]))
	if _, err := fmt.Sscan(fields[userField]+" "+fields[userField+1], &user, &system); err != nil {
		m.t.Fatal(err)
	}

	before := m.spent
	m.spent = (user + system) * tick

	return m.spent - before
}

func (m *machine) await(what string, done func() bool) {
	for deadline := time.Now().Add(time.Minute + time.Duration(*processes)*2*time.Millisecond); !done(); time.Sleep(100 * time.Millisecond) {
		if time.Now().After(deadline) {
			m.t.Fatalf("release %s: timed out waiting for %s", m.release, what)
		}
	}
}

func (m *machine) do(command string, step int) {
	fmt.Fprintln(m.commands, command, *processes, step)

	if answer, err := m.answers.ReadString('\n'); err != nil || answer != "\"<nil>\"\n" {
		m.t.Fatalf("release %s: %s: %.500s %v", m.release, command, answer, err)
	}
}

// One node creates, restarts with and rolls out far more state than its memory holds.
func TestStateLargerThanMemory(t *testing.T) {
	cookie := filepath.Join(t.TempDir(), "cookie")
	if _, err := identity.WriteCookieFile(cookie); err != nil {
		t.Fatal(err)
	}

	old, began, step := newMachine(t, "1.0.0", cookie, "--expect", "1", "--shards", *shardsOf), time.Now(), max(*processes/sampled, 1)
	machines := []*machine{old}

	phase := func(name string) {
		for _, m := range machines {
			peak := m.peak.Swap(0)
			t.Logf("%s: %.1f s; release %s used %.1f s of CPU and up to %d MiB", name, time.Since(began).Seconds(), m.release, m.cpuTime().Seconds(), peak)

			if peak > int64(*limitMiB)*11/10 { // GOMEMLIMIT is a soft limit
				t.Errorf("%s: release %s exceeded its limit of %d MiB", name, m.release, *limitMiB)
			}
		}

		began = time.Now()
	}

	old.do("create", 1)
	phase("create")

	old.kill()
	old.start()
	old.do("check", max(*processes/2000, 1)) // reaches every shard
	phase("restart")

	next := newMachine(t, "2.0.0", cookie, "--join", old.addrs[0])
	machines = append(machines, next)

	client, err := admin.NewClient(admin.ClientConfig{Addr: "http://" + old.addrs[2]})
	if err != nil {
		t.Fatal(err)
	}

	ro, err := client.StartRollout(t.Context(), admin.StartRequest{To: "2.0.0", Stages: []int{100}, BakeMS: time.Hour.Milliseconds()})
	if err != nil {
		t.Fatal(err)
	}

	next.await("the bake period", func() bool {
		if now, err := client.Rollout(t.Context(), ro.Revision); err == nil {
			ro = now
		}

		return ro.Phase == admin.Baking
	})
	phase("rollout")

	if ro.Ledger.Moved != uint64(*processes) {
		t.Errorf("ledger = %+v, want %d moved", ro.Ledger, *processes)
	}

	next.do("check", step)
	phase("read")
}
