//go:build e2e

package failover_test

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/testkit/fleet"
	"github.com/segue-cluster/segue/internal/testkit/fleet/fleettest"
)

const (
	service = "test/process/failover/service"
	short   = "--failover-after=2s"
	pause   = 50 * time.Millisecond // the mean time between two calls to a counter
)

var programs = flag.String("programs", "", "`directory` with the prebuilt program current/service")

func TestMain(m *testing.M) { fleettest.Main(m, nil) }

// program returns the command line of the service.
func program(t *testing.T, flags ...string) []string {
	t.Helper()

	dir := filepath.Join(*programs, "current")
	if *programs == "" {
		dir = fleettest.Shared(t, "current", func(dir string) { fleettest.Run(t, fleet.Build(fleettest.Root(t), dir, "./"+service)) })
	}

	return append([]string{filepath.Join(dir, "service")}, flags...)
}

// baseline is [program] for the previous release.
func baseline(t *testing.T, flags ...string) []string {
	t.Helper()

	return append([]string{fleettest.Previous(t, service)}, flags...)
}

// A member is a node with a lock directory of its own.
type member struct {
	*fleet.Node

	command fleet.Command
}

// form starts a voter for each command line, and waits until all are ready.
func form(t *testing.T, diskless bool, lines ...[]string) []member {
	t.Helper()

	var seeds []string

	tmp, f := t.TempDir(), fleettest.New(t)
	members := make([]member, len(lines))

	for i := range members {
		members[i].Node = f.NewNode(fmt.Sprint("n", i))
		seeds = append(seeds, members[i].Addrs.Gossip)
	}

	for i := range members {
		m := &members[i]
		dir := filepath.Join(tmp, m.Name)
		fleettest.Must(t, os.Mkdir(dir, 0o700))
		fleettest.Must(t, os.Chmod(dir, os.ModeSetgid|0o777)) // as a pod's emptyDir with an fsGroup

		m.command = fleet.Command{Pipes: true, Env: []string{"TMPDIR=" + dir, fmt.Sprint("DISKLESS=", diskless)}}
		m.command.Args = slices.Concat(lines[i], []string{
			"--name", m.Name, "--expect=3", "--shards=12", "--call-timeout=1m", "--join", strings.Join(seeds, ","),
		})
		fleettest.Must(t, m.Start(m.command))
	}

	for _, m := range members {
		fleettest.Eventually(t, m.Name+" is ready", func() error { return m.Probe(t.Context(), "/readyz") })
	}

	return members
}

// call makes a node call its counters for a period. The returned function waits for the period to end, and returns the duration
// of the longest call.
func (m member) call(t *testing.T, period, pause time.Duration) func() time.Duration {
	t.Helper()

	_, err := fmt.Fprintln(m.Stdin, int64(period), int64(pause))
	fleettest.Must(t, err)

	return func() (longest time.Duration) {
		if _, err := fmt.Fscanln(m.Stdout, &longest); err != nil {
			t.Fatalf("the calls of %s failed: %v: %s", m.Name, err, m.Tail(1))
		}

		return longest
	}
}

// leaderFirst moves the leader to the front.
func leaderFirst(t *testing.T, members []member) {
	t.Helper()

	fleettest.Eventually(t, "there is a leader", func() error {
		status, err := members[0].Admin.Status(t.Context())
		if err != nil {
			return err
		}

		i := slices.IndexFunc(members, func(m member) bool { return strings.HasSuffix(status.Leader, "@"+m.Name) })
		if i < 0 {
			return fmt.Errorf("the leader is %q", status.Leader)
		}

		members[0], members[i] = members[i], members[0]

		return nil
	})
}

// warmUp creates a node's counters, and waits until they are mirrored.
func (m member) warmUp(t *testing.T) {
	t.Helper()
	m.call(t, 3*time.Second, 4*pause)()

	fleettest.Eventually(t, "the cluster is healthy", func() error {
		status, err := m.Admin.Status(t.Context())
		if err == nil && status.Health != admin.Healthy {
			err = fmt.Errorf("it is %s: %v", status.Health, status.Reasons)
		}

		return err
	})
}
