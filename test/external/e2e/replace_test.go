//go:build e2e && unix

package e2e_test

import (
	"context"
	"flag"
	"fmt"
	"os"
	"runtime"
	"strconv"
	"syscall"
	"testing"
	"time"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/base/histogram"
	"github.com/segue-cluster/segue/internal/testkit/fleet/fleettest"
	"github.com/segue-cluster/segue/internal/testkit/gauge"
)

var judgeTimes = flag.Bool("judge-times", false, "fail if elections or writes take too long; needs a quiet machine")

// longestGap is how long a write may take while its process moves, on a machine
// that is never late itself.
const longestGap = 100 * time.Millisecond

// hops is how often a request waits for a processor: where a timer can be late, each
// of these can.
const hops = 8

// times returns how often a test does its work: n times, or that often by the
// variable E2E_TIMES.
func times(t *testing.T, n int) int {
	t.Helper()

	text, set := os.LookupEnv("E2E_TIMES")
	if !set {
		return n
	}

	more, err := strconv.Atoi(text)
	if err != nil || more < 1 {
		t.Fatalf("E2E_TIMES=%q is not a number above 0", text)
	}

	return n * more
}

// Every node of a cluster is replaced, again and again, under continuous writes:
// as many nodes of the other release are started, everything moves to them, and
// all former ones stop at once. No write is lost, and none waits long.
func TestEveryNodeIsReplaced(t *testing.T) {
	for _, size := range []int{3, 5} {
		t.Run(fmt.Sprintf("%d for %d", size, size), func(t *testing.T) {
			rounds := times(t, 2)

			ctx := fleettest.Context(t, time.Duration(rounds+1)*within)

			// Twice as many nodes as that share the processors.
			share := func(s *nodeSpec) { s.Threads = max(runtime.NumCPU()/(2*size), 1) }
			f := &fixture{t: t, shards: size, place: share}
			f.form(ctx, size, size, 0)

			l := &load{t: t, f: f, perShard: 4}
			l.begin(ctx)
			l.progressed(ctx, 1)

			var gaps, late histogram.Histogram

			for round := range rounds {
				to := []string{newRelease, oldRelease}[round%2]
				former := f.alive()

				for _, phase := range []struct {
					name string
					do   func()
				}{
					{"others start", func() { f.double(ctx, to) }},
					{"everything moves", func() { f.moveAll(ctx, to) }},
					{"the former ones stop", func() { f.stopAll(ctx, former) }},
				} {
					began := time.Now()
					g, h, how := l.measured(ctx, phase.do)
					t.Logf("round %d, %s, for %v: writes took %v at most, timers were late by %v: %s", round+1, phase.name,
						time.Since(began).Round(time.Millisecond), g.Max(), h.Max(), how)
					gaps.Merge(g)
					late.Merge(h)
				}
			}

			l.close()
			wantKept(t, l.check(ctx, ""))

			p99, machine := gaps.Quantile(0.99), late.Max()
			t.Logf("the longest write to a process in each of these: median %v, p99 %v, at most %v; timers were late by at most %v",
				gaps.Quantile(0.5), p99, gaps.Max(), machine)

			if *judgeTimes && p99 > longestGap+hops*machine {
				t.Errorf("p99 of the longest writes is %v, want %v at most, and some of the %v of the machine", p99, longestGap, machine)
			}
		})
	}
}

// double starts as many nodes of a release as there are, one after the other: on one
// machine, programs that start are in the way of all others.
func (f *fixture) double(ctx context.Context, release string) {
	f.t.Helper()

	for range f.alive() {
		f.add(nodeSpec{Release: release})
		f.joined(ctx)
	}
}

// moveAll rolls out a release.
func (f *fixture) moveAll(ctx context.Context, to string) {
	f.t.Helper()
	f.roll(ctx, f.alive()[0], to)

	if r := f.ended(ctx); r.Phase != admin.Completed || r.To != to || r.Ledger.Lost != 0 {
		f.t.Errorf("rollout %d to %s is %s: %s; %+v", r.Revision, r.To, r.Phase, r.Message, r.Ledger)
	}
}

// stopAll stops nodes at once, and waits until the cluster goes on without them.
func (f *fixture) stopAll(ctx context.Context, former []*child) {
	f.t.Helper()

	for _, c := range former {
		c.away.Store(true) // as a load balancer does
		c.signal(f.t, syscall.SIGTERM)
	}

	f.ends(former...)
	f.awaitSettled(ctx)
}

// measured returns the longest write to each process while f runs, by how much
// timers were late meanwhile, and what became of the slowest of all.
func (l *load) measured(ctx context.Context, f func()) (longest, late histogram.Histogram, how string) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()

	for _, p := range l.ledgers {
		p.slowest.Store(&slow{})
	}

	lateness := make(chan histogram.Histogram, 1)

	go func() { lateness <- gauge.Hiccups(ctx) }()

	f()
	cancel()

	for _, p := range l.ledgers {
		s := p.slowest.Load()
		if s.took > longest.Max() {
			how = s.how
		}

		longest.Add(s.took)
	}

	return longest, <-lateness, how
}
