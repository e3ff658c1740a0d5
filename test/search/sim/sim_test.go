//go:build scenarios || simulation

// The Raft and gossip libraries use the global random source, so each run seeds it identically.
//go:debug randautoseed=0

package sim_test

import (
	"context"
	"flag"
	"fmt"
	"os"
	"testing"
	"testing/cryptotest"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue/internal/testkit/testcluster"
)

var (
	seed   = flag.Uint64("seed", 0, "the only seed to simulate, 0 for those of the test")
	tell   = flag.Bool("tell", false, "print the log of every run")
	mirror = flag.Bool("mirrors", false, "the kind asks for a mirror")
	length = flag.Duration("length", 0, "how long to simulate a seed, 0 for what the test takes for it")
)

// A result summarizes one run.
type result struct {
	*world

	virtual, wall time.Duration
}

// String implements [fmt.Stringer].
func (r *result) String() string {
	s, slowest := r.history, time.Duration(0)
	for _, d := range r.well {
		slowest = max(slowest, d)
	}

	return fmt.Sprintf("%v in %v: %d rounds, %d leaders, %d writes, %d reads, %d writes failed, %d of unknown outcome; well after %v at most",
		r.virtual.Round(time.Second), r.wall.Round(time.Millisecond), len(r.well), len(r.leaders), s.acked, s.reads, s.failed, s.unknown, slowest)
}

// maxTold limits the violations that are printed, because one causes others.
const maxTold = 5

// check fails the test with a full report if the run found a violation.
func (r *result) check(t *testing.T) {
	t.Helper()

	for i, v := range r.violations {
		if i < maxTold {
			t.Error(v)
		}
	}

	if len(r.violations) > 0 || *tell {
		t.Logf("seed %d: %s\n%s\nagain: GOMAXPROCS=1 go test -tags scenarios ./test/search/sim -run TestSimulation -v -seed %d -length %v",
			r.plan.seed, r.plan, &r.lines, r.plan.seed, r.plan.length)
	}

	t.Logf("seed %d: %s", r.plan.seed, r)
}

// simulate runs a plan in a bubble.
func simulate(t *testing.T, p *plan) *result {
	t.Helper()

	return simulateWith(t, p, (*world).play)
}

// simulateWith builds the world of a plan in a bubble and lets play drive it.
func simulateWith(t *testing.T, p *plan, play func(w *world, ctx context.Context)) *result {
	t.Helper()

	root, cookie := t.TempDir(), testcluster.NewCookieFile(t)

	cryptotest.SetGlobalRandom(t, p.seed)

	r, start := &result{}, time.Now()

	synctest.Test(t, func(t *testing.T) {
		r.world = newWorld(p, root, cookie)
		defer r.breakDisks()()

		play(r.world, t.Context())
		r.virtual = time.Since(r.began)
		r.end()
	})

	r.wall = time.Since(start)

	if err := os.RemoveAll(root); err != nil { // long runs would accumulate 20 GB
		t.Error(err)
	}

	return r
}

// Clients see no contradiction under any combination of faults. To look
// closer at a seed:
//
//	go test -tags scenarios ./test/search/sim -run TestSimulation -v -seed 7 -length 5m
func TestSimulation(t *testing.T) {
	seeds := []uint64{1, 5} // these seeds use no disks, because runs with disks are slow
	if *seed != 0 {
		seeds = []uint64{*seed}
	}

	for _, s := range seeds {
		p := withFailover(draw(s, max(*length, 20*time.Second)))
		if *mirror {
			p.mirrors = 1
		}

		simulate(t, p).check(t)
	}
}

// If all machines are suspended for longer than the fencing timeout, as on a laptop, the cluster resumes unharmed.
func TestAllMachinesSleep(t *testing.T) {
	p := draw(1, 0)
	p.old = 3
	p.new = 0
	p.voters = 3
	p.gentle = true
	p.rounds = []round{{length: 5 * time.Second, faults: []fault{{kind: asleep, at: 3 * time.Second, last: time.Hour}}}}
	simulate(t, p).check(t)
}
