package cluster_test

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/cluster"
)

// A node that cannot reach the leader stops serving when its lease expires, and is suspended. It serves again once
// it has regained contact and applied its resumption.
func TestSuspendedNodeComesBack(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		bed := simulated(t)
		leader, cut := bed.pair(t, cluster.Config{FenceAfter: time.Hour})
		before := cut.leased.Load()

		leader.unresponsive.Store(true)
		poll(t, "the lease ends", func() bool { return !cut.Leased() })
		poll(t, "the node is suspended", func() bool { m, _ := leader.member(cut.ID()); return m.Suspended })
		leader.unresponsive.Store(false)
		poll(t, "the lease comes back", func() bool { return cut.Leased() && cut.leased.Load() > before })

		if m, ok := cut.member(cut.ID()); !ok || m.Resumed == 0 {
			t.Errorf("the node has a lease, and its own log says of it: %+v", m)
		}
	})
}

// A silent node is fenced after the configured time, not before, and then exits with the reason.
func TestLeaseEnds(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		bed := simulated(t)
		const fenceAfter = 4 * time.Second

		leader, cut := bed.pair(t, cluster.Config{FenceAfter: fenceAfter})

		silent := time.Now()
		leader.unresponsive.Store(true)

		if err := ending(t, cut.fatal); !errors.Is(err, segue.ErrFenced) {
			t.Errorf("the node ends because of %v, want %v", err, segue.ErrFenced)
		}

		if took := time.Since(silent); took < fenceAfter-lease { // it was heard shortly before
			t.Errorf("it was given up after %v, want %v", took, fenceAfter)
		}

		if cut.Leased() {
			t.Error("it has a lease, and was given up")
		}

		if !leader.Leased() {
			t.Error("the leader has no lease any more")
		}
	})
}

// A node that joins gets its lease at once, because it cannot serve its shards without one.
func TestFirstLease(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		bed := simulated(t)
		const want = 100 * time.Millisecond

		k := keys(t)
		seed := bed.found(t, cluster.Config{Keys: k}).GossipAddr()

		for range 5 {
			r := bed.start(t, cluster.Config{Keys: k, Join: []string{seed}})
			<-r.Entered()

			joined := time.Now()

			poll(t, "the newcomer has a lease", r.Leased)

			if took := time.Since(joined); took > want {
				t.Errorf("%s waited %v for its lease, want at most %v", r.name, took, want)
			}
		}
	})
}
