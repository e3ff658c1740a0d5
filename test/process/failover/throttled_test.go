//go:build e2e

package failover_test

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/segue-cluster/segue/internal/testkit/fleet/fleettest"
)

var (
	soak       = flag.Duration("soak", 10*time.Minute, "how long the nodes run under a CPU limit")
	millicores = flag.Int("millicores", 100, "CPU limit of each node")
)

// throttle moves a node into a new cgroup with a CPU limit, and returns the cgroup's directory.
func (m member) throttle(t *testing.T) string {
	t.Helper()

	root, quota := "/sys/fs/cgroup/cpu", "cpu.cfs_quota_us"
	if _, err := os.Stat(filepath.Join(root, quota)); err != nil {
		root, quota = "/sys/fs/cgroup", "cpu.max"
	}

	dir := filepath.Join(root, fmt.Sprint("segue-throttled-", m.PID()))
	if err := os.Mkdir(dir, 0o700); err != nil {
		t.Fatalf("this test needs root and a writable CPU cgroup: %v", err)
	}

	t.Cleanup(func() {
		m.Kill()
		fleettest.Must(t, os.Remove(dir))
	})

	fleettest.Must(t, os.WriteFile(filepath.Join(dir, quota), fmt.Append(nil, *millicores*100), 0o600)) // µs of each 100 ms
	fleettest.Must(t, os.WriteFile(filepath.Join(dir, "cgroup.procs"), fmt.Append(nil, m.PID()), 0o600))

	return dir
}

// With the shortest failover time, nodes whose callers exhaust their CPU limits do not fail over.
func TestThrottled(t *testing.T) {
	line := program(t, short)
	members := form(t, false, line, line, line)

	var (
		cgroups []string
		results []func() time.Duration
	)

	for _, m := range members {
		m.warmUp(t)
	}

	for _, m := range members {
		cgroups = append(cgroups, m.throttle(t))
		results = append(results, m.call(t, *soak, 0))
	}

	for i, m := range members {
		longest := results[i]()
		stat, err := os.ReadFile(filepath.Join(cgroups[i], "cpu.stat"))
		fleettest.Must(t, err)

		log := m.Log()
		t.Logf("%s: longest call %v, elected %d times, %s",
			m.Name, longest, strings.Count(log, "now the leader"), strings.Fields(string(stat)))

		if !strings.Contains(log, "shortened the lease") {
			t.Errorf("%s did not use the short lease", m.Name)
		}

		if n := strings.Count(log, "suspending a node"); n > 0 {
			t.Errorf("%s suspended %d nodes", m.Name, n)
		}
	}
}
