//go:build e2e

package failover_test

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/segue-cluster/segue/internal/testkit/fleet/fleettest"
)

var kills = flag.Int("kills", 1, "number of kills for each failure and version")

type failure struct {
	name                       string
	leader, restarts, diskless bool
}

var failures = []failure{
	{name: "follower restarts", restarts: true},
	{name: "leader restarts", restarts: true, leader: true},
	{name: "follower vanishes"},
	{name: "leader vanishes", leader: true},
	{name: "diskless follower restarts", restarts: true, diskless: true},
	{name: "diskless leader restarts", restarts: true, diskless: true, leader: true},
}

// outage inflicts the failure on a new cluster, and returns the longest call of a surviving follower.
func (f failure) outage(t *testing.T, lines ...[]string) time.Duration {
	t.Helper()

	members := form(t, f.diskless, lines...)
	leaderFirst(t, members)

	victim, caller := members[1], members[2]
	if f.leader {
		victim = members[0]
	}

	caller.warmUp(t)
	longest := caller.call(t, 5*time.Second, pause)

	time.Sleep(time.Second + rand.N(time.Second)) // the failure may fall at any point between renewals and heartbeats

	if f.restarts {
		victim.Kill()
		fleettest.Must(t, victim.Start(victim.command))
	} else {
		fleettest.Must(t, victim.Signal(syscall.SIGSTOP)) // like a lost machine, it neither answers nor resets connections
	}

	return longest()
}

// median measures the outage of the failure repeatedly, and returns the median.
func (f failure) median(t *testing.T, version string, line []string) time.Duration {
	t.Helper()

	outages := make([]time.Duration, *kills)
	for i := range outages {
		t.Run(fmt.Sprint(version, i), func(t *testing.T) { outages[i] = f.outage(t, line, line, line).Round(time.Millisecond) })
	}

	slices.Sort(outages)
	t.Logf("%s, %s: %v", f.name, version, outages)

	return (outages[(*kills-1)/2] + outages[*kills/2]) / 2
}

// TestOutages measures the outages of the previous release and this version side by side, and those of a lost machine also
// with the default --failover-after. It fails on a failed call or a lost write, never on a duration.
//
//nolint:tparallel // the measurement must not overlap another test
func TestOutages(t *testing.T) {
	for _, f := range failures {
		var flags []string
		if !f.restarts {
			flags = []string{short}
		}

		former, current := baseline(t, flags...), program(t, flags...)
		usual := program(t)

		t.Run(f.name, func(t *testing.T) {
			t.Parallel()

			var (
				group         sync.WaitGroup
				before, after time.Duration
			)

			group.Go(func() { before = f.median(t, "baseline", former) })
			group.Go(func() { after = f.median(t, "current", current) })

			if !f.restarts {
				group.Go(func() { f.median(t, "default", usual) })
			}

			group.Wait()

			t.Logf("%s: median %v, baseline %v, ratio %.2f", f.name, after, before, after.Seconds()/before.Seconds())
		})
	}
}

// No call fails and no write is lost if some voters run the previous release.
//
//nolint:tparallel // the measurement must not overlap another test
func TestMixedVersions(t *testing.T) {
	former, current := baseline(t, short), program(t, short)

	for _, f := range failures {
		for name, third := range map[string][]string{"one old voter": current, "two old voters": former} {
			t.Run(f.name+", "+name, func(t *testing.T) {
				t.Parallel()
				t.Logf("%s: %v", t.Name(), f.outage(t, former, current, third))
			})
		}
	}
}
