//go:build e2e && linux

package storage_test

import (
	"bytes"
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/testkit/fleet/fleettest"
)

var shardCount = flag.String("shards", "256", "number of shards")

const (
	sampled = 20_000              // processes that a check reads
	patient = "--fence-after=10m" // an overloaded machine must not end a node
)

// cpuTime returns the CPU time that the node has used since the last call.
func (m *nodeProcess) cpuTime() time.Duration {
	const tick, userField = 10 * time.Millisecond, 11 // after the command's name

	stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", m.PID()))
	if err != nil {
		m.t.Fatal(err)
	}

	var user, system int64

	fields := strings.Fields(string(stat[bytes.LastIndexByte(stat, ')')+1:]))
	if _, err := fmt.Sscan(fields[userField]+" "+fields[userField+1], &user, &system); err != nil {
		m.t.Fatal(err)
	}

	before := m.spent
	m.spent = time.Duration(user+system) * tick

	return m.spent - before
}

// evictStore drops the store from the page cache, as a power failure does. Otherwise a small store
// would be read from memory and a large one from disk, and their restart times could not be compared.
func (m *nodeProcess) evictStore() {
	f, err := os.Open(filepath.Join(m.DataDir, "store.db"))
	if err == nil {
		err = errors.Join(f.Sync(), unix.Fadvise(int(f.Fd()), 0, 0, unix.FADV_DONTNEED), f.Close())
	}

	if err != nil {
		m.t.Fatal(err)
	}
}

// One node creates, restarts with and rolls out far more state than its memory holds.
func TestStateLargerThanMemory(t *testing.T) {
	f := fleettest.New(t)
	old := newMachine(t, f, "1.0.0", "--expect", "1", "--shards", *shardCount, patient)
	began := time.Now()
	step := max(*processes/sampled, 1)
	machines := []*nodeProcess{old}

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

	old.do("create", *processes, 1)
	phase("create")

	old.Kill()
	old.evictStore()
	old.start()
	old.do("check", *processes, max(*processes/2000, 1)) // reaches every shard
	phase("restart")

	next := newMachine(t, f, "2.0.0", "--join", old.Addrs.Gossip, patient)
	machines = append(machines, next)

	ro := next.bake()

	phase("rollout")

	if ro.Ledger.Moved != uint64(*processes) {
		t.Errorf("ledger = %+v, want %d moved", ro.Ledger, *processes)
	}

	next.do("check", *processes, step)
	phase("read")

	// The source now deletes its copies.
	finalized, err := next.Admin.FinalizeRollout(t.Context(), ro.Revision)
	next.awaitPhase(finalized, err, admin.Completed)
	old.awaitMetric("segue_passive_processes", 0)
	time.Sleep(2 * time.Second) // the lag is read in whole seconds
	old.awaitMetric("segue_store_lag_seconds", 0)
	phase("finalize")
}

// A process with a timer is loaded at a restart, even if it was passive.
func TestTimersLargerThanMemory(t *testing.T) {
	m := newMachine(t, fleettest.New(t), "1.0.0", "--expect", "1", "--shards", *shardCount, patient)
	count := 3 * (*limitMiB << 20) / burdenBytes

	m.do("burden", count, 1)
	m.Kill()
	m.peak.Store(0)
	m.start()
	m.do("check", count, max(count/2000, 1)) // reaches every shard

	peak := m.peak.Load()
	t.Logf("the restart took up to %d MiB", peak)

	if peak > int64(*limitMiB)*11/10 {
		t.Errorf("the node exceeded its limit of %d MiB", *limitMiB)
	}
}
