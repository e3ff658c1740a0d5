//go:build e2e && linux

package overload_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/cluster/history"
	"github.com/segue-cluster/segue/internal/testkit/fleet"
	"github.com/segue-cluster/segue/internal/testkit/fleet/fleettest"
	"github.com/segue-cluster/segue/internal/testkit/latency"
	"github.com/segue-cluster/segue/internal/testkit/slowsync"
)

// strainedOrders is enough for every shard to have one, so that no later write waits for Raft.
const strainedOrders = 2000

// A strained world has three nodes with the settings of the production guide, and disks and links that can be slowed.
type strained struct {
	*world

	disks   slowsync.Disk
	network latency.Network
	keys    int // crunchers that are in use
}

func newStrained(tb testing.TB, env ...string) *strained {
	tb.Helper()

	s := &strained{world: emptyWorld(tb, 3), disks: slowsync.New(tb)}
	s.fleet.Latency = &s.network
	s.env, s.flags = append(env, s.disks.Env()), []string{"--production", "--durability=async"}
	s.form()
	s.create(strainedOrders, shape{})
	s.awaitMirrors()

	return s
}

// limitCPU gives a node a quota, and the weight to get it on a busy machine.
func (s *strained) limitCPU(n *fleet.Node, millicores int) error {
	group, err := joinCgroup(n.PID(), "cpu", map[string]int{"cpu.cfs_quota_us": 100 * millicores, "cpu.shares": 4096})

	s.t.Cleanup(func() {
		n.Kill()
		os.Remove(group)
	})

	return err
}

// crunchersOf returns the keys of unused crunchers that a node owns.
func (s *strained) crunchersOf(n *fleet.Node, count int) (keys []int) {
	owners, err := n.Admin.Owners(s.t.Context(), admin.OwnerFilter{})
	fleettest.Must(s.t, err)

	owns := func(o admin.Owner) bool { return strings.HasSuffix(o.Owner, n.Addrs.Gossip) }
	if !slices.ContainsFunc(owners, owns) {
		s.t.Fatalf("%s owns no shard", n.Name)
	}

	for ; len(keys) < count; s.keys++ {
		if owns(owners[segue.ShardOf(segue.Address{Kind: "cruncher", Key: fmt.Sprint(s.keys)}, uint32(len(owners)))]) {
			keys = append(keys, s.keys)
		}
	}

	return keys
}

// tell delivers a message exactly once to each of the crunchers.
func tell[M job | booking](s *strained, goroutines int, keys []int, name string, message M) {
	s.spread(goroutines, len(keys), func(i int) bool {
		s.retry(func() error {
			_, err := post(s.world, "cruncher", keys[i], name, fmt.Sprint(name, keys[i]), message)

			return err
		})

		return true
	})
}

// bystand writes to orders until the returned function is called, which returns how long each write took.
func (s *strained) bystand() (stop func() []time.Duration) {
	const writers, interval = 8, 800 * time.Millisecond

	var (
		group sync.WaitGroup
		took  [writers][]time.Duration
	)

	ctx, cancel := context.WithCancel(s.t.Context())

	for writer := range writers {
		group.Go(func() {
			for i := writer; ctx.Err() == nil; i += writers {
				began := time.Now()
				write(s.world, i%strainedOrders, "fill", shape{})
				took[writer] = append(took[writer], time.Since(began))
				time.Sleep(rand.N(2*interval) - time.Since(began))
			}
		})
	}

	s.t.Cleanup(group.Wait)

	return func() []time.Duration {
		cancel()
		group.Wait()

		return slices.Concat(took[:]...)
	}
}

// awaitJobs waits until a node has computed so many jobs in all. It asks one cruncher of that node, because a call to
// each would give their jobs the priority of calls.
func (s *strained) awaitJobs(cruncher, jobs int) {
	fleettest.Until(s.t, fleet.Poller{Timeout: 5 * time.Minute, Interval: 250 * time.Millisecond}, "the jobs are done", func() error {
		s.requireLeases()

		done, err := post(s.world, "cruncher", cruncher, "tally", "", tally{})
		if err == nil && done < jobs {
			err = fmt.Errorf("%d of %d are", done, jobs)
		}

		return err
	})
}

// requireLeases fails the test if a node was suspended or fenced.
func (s *strained) requireLeases() {
	filter := admin.EventFilter{Types: []string{string(history.MemberSuspended), string(history.MemberGivenUp)}}

	fleettest.Must(s.t, s.nodes[0].Admin.Events(s.t.Context(), filter, func(e admin.Event) error {
		return fmt.Errorf("%s: %s", e.Type, e.Text)
	}))
}

// With little CPU, slow disks and distant peers, each node gets far more work at once than it can compute: from timers,
// from sent messages or from callers. Every node keeps its lease, and every job runs once.
func TestBusyOrSlowNodesKeepTheirLeases(t *testing.T) {
	t.Parallel()

	const (
		jobs  = 600
		burst = 12 * time.Second
	)

	procs := [...]int{2, 16}[*seed%2] // with more than the quota, the queue forms in the kernel
	s, r := newStrained(t, fmt.Sprint("GOMAXPROCS=", procs)), rand.New(rand.NewPCG(*seed, 1))
	millicores := 250 + r.IntN(150)
	syncTime := time.Duration(300+r.IntN(1200)) * time.Millisecond
	roundTrip := time.Duration(5+r.IntN(55)) * time.Millisecond

	t.Logf("%d millicores, syncs of %v, round trips of %v", millicores, syncTime, roundTrip)
	s.disks.SetDelay(syncTime)
	s.network.SetRoundTrip(roundTrip)

	for _, n := range s.nodes {
		if err := s.limitCPU(n, millicores); err != nil {
			t.Logf("only the machine limits the CPU of %s: %v", n.Name, err)
		}
	}

	floods := []func([]int, job){s.floodTimers, s.floodMessages, func(keys []int, j job) { tell(s, len(keys), keys, "crunch", j) }}
	stop := s.bystand()

	for flood, victim := range r.Perm(len(s.nodes)) {
		keys := s.crunchersOf(s.nodes[victim], jobs)

		floods[flood](keys, job{Rounds: roundsPerJob(), Until: time.Now().Add(burst)})
		s.awaitJobs(keys[0], jobs)
		s.requireOneJob(keys)
	}

	t.Logf("the slowest other write took %v", slices.Max(stop()))
	s.readAll()
	s.requireLeases()
}

func (s *strained) floodTimers(keys []int, j job) {
	const lead = 3 * time.Second

	j.Until = j.Until.Add(lead)
	tell(s, 2*callers, keys, "book", booking{Job: j, At: time.Now().Add(lead)})
}

// floodMessages has each tenth cruncher send a job to itself and to the next nine.
func (s *strained) floodMessages(keys []int, j job) {
	groups := slices.Collect(slices.Chunk(keys, 10))

	s.spread(len(groups), len(groups), func(i int) bool {
		b := booking{Job: j}
		for _, key := range groups[i] {
			b.To = append(b.To, fmt.Sprint("cruncher/", key))
		}

		tell(s, 1, groups[i][:1], "book", b)

		return true
	})
}

func (s *strained) requireOneJob(keys []int) {
	s.spread(2*callers, len(keys), func(i int) bool {
		s.retry(func() error {
			got, err := post(s.world, "cruncher", keys[i], "count", "", struct{}{})
			if err == nil && got != 1 {
				s.t.Errorf("cruncher %d has computed %d jobs, want 1", keys[i], got)
			}

			return err
		})

		return true
	})
}

// BenchmarkTimerBurst gives a node with a quarter of a CPU 30 s of work: as timers that fall due together, and as
// four calls at a time. It needs root and cgroup v1.
func BenchmarkTimerBurst(b *testing.B) {
	const (
		jobs       = 1500
		millicores = 250
		underQuota = jobs * crunchTime * 1000 / millicores
	)

	s, done := newStrained(b), 0
	for _, n := range s.nodes {
		fleettest.Must(b, s.limitCPU(n, millicores))
	}

	p99 := func(took []time.Duration) float64 {
		slices.Sort(took)

		return took[len(took)*99/100].Seconds()
	}

	for b.Loop() {
		keys, j := s.crunchersOf(s.nodes[2], jobs), job{Rounds: roundsPerJob(), Until: time.Now().Add(time.Hour)}
		due := time.Now().Add(10 * time.Second)
		done += jobs

		tell(s, callers, keys, "book", booking{Job: j, At: due})
		time.Sleep(time.Until(due))

		stop := s.bystand()
		s.awaitJobs(keys[0], done)
		b.ReportMetric(float64(time.Since(due))/float64(underQuota), "time/quota")

		withTimers := p99(stop())
		stop = s.bystand()
		done += jobs

		tell(s, 4, keys, "crunch", j)

		b.ReportMetric(withTimers/p99(stop()), "p99/calls")
		b.ReportMetric(withTimers, "p99-s")
	}
}
