//go:build (e2e || postgres) && linux

package storage_test

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"flag"
	"fmt"
	"net/http"
	"os"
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
	"github.com/segue-cluster/segue/internal/testkit/fleet"
	"github.com/segue-cluster/segue/internal/testkit/fleet/fleettest"
	"github.com/segue-cluster/segue/node"
	"github.com/segue-cluster/segue/store/pgstore"
)

var (
	processes = flag.Int("processes", 100_000, "processes of 1 KiB")
	limitMiB  = flag.Int("limit", 96, "memory limit of each node, in MiB")
	profiles  = flag.String("profiles", "", "directory for heap profiles of each start of a node: at its peak, and the latest")
)

const (
	releaseVariable  = "PASSIVATION_TEST_RELEASE"
	databaseVariable = "PASSIVATION_TEST_DATABASE"
	profileVariable  = "PASSIVATION_TEST_PROFILES"
	maxTries         = 600
	callers          = 512
	burdenBytes      = 16 << 10
)

func TestMain(m *testing.M) { fleettest.Main(m, serve) }

// serve runs a node, and answers each command on standard input with a line.
func serve() error {
	release := os.Getenv(releaseVariable)

	cfg, err := node.LoadConfig(os.Args[1:], os.Environ(), os.Stderr)
	if err != nil {
		return err
	}

	cfg.App = "jars"
	cfg.Release = release
	cfg.Kinds = kinds(release)

	if dsn := os.Getenv(databaseVariable); dsn != "" {
		cfg.Store, err = pgstore.Open(dsn)
		if err != nil {
			return err
		}
	}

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
// It polls for as long as the node runs.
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

// transient reports whether an overloaded machine explains an error. A stalled write is a fault of the store.
func transient(err error) bool {
	return errors.Is(err, segue.ErrMemoryLimit) || errors.Is(err, segue.ErrDeadline) || errors.Is(err, segue.ErrRetry) || errors.Is(err, segue.ErrStorage)
}

// visit creates or checks every step-th jar. Jar i holds i. The command "probe" checks without retries, and "burden" makes a
// jar large and gives it timers.
func visit(n *node.Node, command string, count, step int) error {
	var (
		group sync.WaitGroup
		next  atomic.Int64
	)

	errs, padding := make([]error, callers), make([]byte, 1024)

	call := func(i int) (contents, error) {
		if command == "create" {
			return node.CallOnce[contents](context.Background(), n, "create", jar(i), jarDeposit{N: int64(i), Padding: padding})
		}

		if command == "burden" {
			if _, err := node.Call[contents](context.Background(), n, jar(i), remind{After: time.Hour, Every: time.Hour}); err != nil {
				return contents{}, err
			}

			return node.CallOnce[contents](context.Background(), n, "create", jar(i), jarDeposit{N: int64(i), Padding: make([]byte, burdenBytes)})
		}

		return node.Ask[contents](context.Background(), n, jar(i), "get", struct{}{})
	}

	for c := range callers {
		group.Go(func() {
			for i := int(next.Add(1)-1) * step; i < count && errs[c] == nil; i = int(next.Add(1)-1) * step {
				got, err := call(i)
				for try := 0; try < maxTries && command != "probe" && transient(err); try++ {
					time.Sleep(100 * time.Millisecond)

					got, err = call(i)
				}

				if err != nil || got.Sum != int64(i) {
					errs[c] = fmt.Errorf("%s holds %d: %s: %w", jar(i), got.Sum, segue.CodeOf(err), err)
				}
			}
		})
	}

	group.Wait()

	return errors.Join(errs...)
}

type nodeProcess struct {
	*fleet.Node

	t       *testing.T
	release string
	flags   []string
	peak    atomic.Int64
	spent   time.Duration // CPU time of this start in earlier phases
	answers *bufio.Reader
}

func newMachine(t *testing.T, f *fleettest.Fleet, release string, flags ...string) *nodeProcess {
	t.Helper()

	m := &nodeProcess{Node: f.NewNode(release), t: t, release: release, flags: append(flags, "--durability", "sync", "--log-level", "warn")}
	m.start()

	return m
}

func (m *nodeProcess) start() {
	c := fleettest.Self([]string{releaseVariable + "=" + m.release, profileVariable + "=" + *profiles, fmt.Sprintf("GOMEMLIMIT=%dMiB", *limitMiB)}, m.flags...)
	c.Pipes = true
	fleettest.Must(m.t, m.Start(c))
	m.answers, m.spent = bufio.NewReader(m.Stdout), 0

	go m.watchMemory(m.PID())

	m.await("it is ready", func(ctx context.Context) error { return m.Probe(ctx, "/readyz") })
}

// watchMemory records the peak of anonymous memory. The store's pages are reclaimable cache.
// It polls until the process has ended.
func (m *nodeProcess) watchMemory(pid int) {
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

func (m *nodeProcess) await(condition string, check func(context.Context) error) {
	m.t.Helper()

	poller := fleet.Poller{Timeout: time.Minute + time.Duration(*processes)*2*time.Millisecond, Interval: 100 * time.Millisecond}
	if err := poller.Until(m.t.Context(), condition, check); err != nil {
		m.t.Fatalf("release %s: %v", m.release, err)
	}
}

func (m *nodeProcess) awaitMetric(name string, want int) {
	m.t.Helper()
	m.await(fmt.Sprint(name, " is ", want), func(context.Context) error {
		if got := m.metric(name); got != want {
			return fmt.Errorf("it is %d", got)
		}

		return nil
	})
}

// try visits every step-th of count jars, and returns the errors as text.
func (m *nodeProcess) try(command string, count, step int) string {
	fmt.Fprintln(m.Stdin, command, count, step)

	var answer string
	if _, err := fmt.Fscanf(m.answers, "%q\n", &answer); err != nil {
		m.t.Fatalf("release %s: %s: %v", m.release, command, err)
	}

	return answer
}

func (m *nodeProcess) do(command string, count, step int) {
	m.t.Helper()

	if answer := m.try(command, count, step); answer != "<nil>" {
		m.t.Fatalf("release %s: %s: %.500s", m.release, command, answer)
	}
}

func (m *nodeProcess) metric(name string) int {
	value, err := scrape(m.t.Context(), http.DefaultClient, m.Addrs.Ops, name)
	fleettest.Must(m.t, err)

	return value
}

// awaitPhase returns a rollout once it has reached a phase.
func (m *nodeProcess) awaitPhase(ro admin.Rollout, err error, phase admin.Phase) admin.Rollout {
	m.t.Helper()
	fleettest.Must(m.t, err)

	var now admin.Rollout

	m.await("the rollout advances", func(ctx context.Context) error {
		now, err = fleettest.InPhase(ctx, m.Admin, ro, phase)

		return err
	})

	return now
}

// bake rolls out to this machine's release, up to the bake period.
func (m *nodeProcess) bake() admin.Rollout {
	m.t.Helper()

	ro, err := m.Admin.StartRollout(m.t.Context(), admin.StartRequest{To: m.release, Stages: []int{100}, BakeMS: time.Hour.Milliseconds()})

	return m.awaitPhase(ro, err, admin.Baking)
}
