package cluster_test

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue/cluster"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/testkit/memnet"
)

// trio returns the configurations of three nodes with the default lease.
func trio(t *testing.T) []cluster.Config {
	t.Helper()

	return slices.Repeat([]cluster.Config{{Keys: keys(t), Lease: cluster.DefaultLease}}, 3)
}

// untilReplaced returns the simulated time until a node's table shows that a victim may not serve.
func (r *running) untilReplaced(t *testing.T, victim *running) time.Duration {
	t.Helper()

	began := time.Now()

	poll(t, "the victim is replaced", func() (replaced bool) {
		r.Table(func(t *ownership.Table) { replaced = !t.Serves(victim.ID(), victim.Inc()) })

		return replaced
	})

	return time.Since(began)
}

// A restart ends the previous incarnation at once if its lock proves its death. Reset connections, a reused address
// and a missing lock prove nothing.
func TestRestartCertifiesPredecessor(t *testing.T) {
	t.Parallel()

	for _, tt := range []struct {
		name       string
		victim     int
		disk, lock bool
	}{
		{"leader", 0, true, true},
		{"follower", 1, true, true},
		{"diskless leader", 0, false, true},
		{"diskless follower", 1, false, true},
		{"follower without the lock", 1, true, false},
		{"diskless leader without the lock", 0, false, false},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				bed, configs := simulated(t), trio(t)
				bed.locks = map[string]*memnet.Locks{}

				for i := range configs {
					if tt.disk {
						configs[i].DataDir = t.TempDir()
					}
				}

				nodes := bed.voters(t, configs...)
				victim, cfg := nodes[tt.victim], configs[tt.victim]
				cfg.Name, cfg.Bind = victim.name, victim.GossipAddr()
				cfg.Join = []string{nodes[2].GossipAddr()}

				time.Sleep(time.Second) // gossip spreads that all are members
				victim.crash(t)

				if !tt.lock {
					clear(bed.locks)
				}

				next := bed.start(t, cfg)

				if took := nodes[2].untilReplaced(t, victim); (took < 700*time.Millisecond) != tt.lock {
					t.Errorf("the predecessor was replaced after %v", took)
				}

				poll(t, "the new run has a lease", next.Leased)
			})
		})
	}
}

// A renewal that hangs at the former leader does not delay the first one with its successor.
func TestNewLeaderRenewsAtOnce(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		nodes := simulated(t).voters(t, trio(t)...)
		nodes[0].unresponsive.Store(true)
		time.Sleep(600 * time.Millisecond) // the next renewal hangs

		if err := nodes[0].TransferLeader(t.Context(), nodes[1].ID()); err != nil {
			t.Fatal(err)
		}

		time.Sleep(200 * time.Millisecond) // less than the interval between renewals

		if m := at(nodes[1], nodes[2].ID()); m.Lease == nil || !m.Lease.Runs {
			t.Errorf("the follower has not renewed with the new leader: %+v", m.Lease)
		}
	})
}

// A node fails over after its own FailoverAfter, but no sooner than the slowest voter allows. It has stopped serving by
// then, and the other nodes serve throughout.
func TestFailoverAfter(t *testing.T) {
	t.Parallel()

	for _, tt := range []struct {
		name     string
		settings [3]int // in seconds
		victim   int
		want     time.Duration
	}{
		{"short follower", [...]int{2, 2, 2}, 1, 2 * time.Second},
		{"short leader", [...]int{2, 2, 2}, 0, 2600 * time.Millisecond},
		{"beside a slower voter", [...]int{2, 2, 3}, 1, 3 * time.Second},
		{"beside a default voter", [...]int{2, 2, 0}, 1, 5 * time.Second},
		{"default under a short leader", [...]int{2, 0, 2}, 1, 5 * time.Second},
		{"long under a short leader", [...]int{2, 15, 2}, 1, 15 * time.Second},
		{"short under a long leader", [...]int{15, 2, 2}, 1, 5 * time.Second},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				bed, configs := simulated(t), trio(t)
				for i := range configs {
					configs[i].FailoverAfter = time.Duration(tt.settings[i]) * time.Second
				}

				nodes := bed.voters(t, configs...)
				time.Sleep(3 * time.Second) // the nodes declare their settings and shorten their leases

				victim := nodes[tt.victim]
				bed.network.Partition(victim.host)

				if took := nodes[2].untilReplaced(t, victim); took < tt.want-600*time.Millisecond || took > tt.want+200*time.Millisecond {
					t.Errorf("suspended after %v, want about %v", took, tt.want)
				}

				if victim.Leased() {
					t.Error("the node is suspended and still serves")
				}

				if !nodes[2].Leased() || nodes[2].Outage() != 0 {
					t.Errorf("a healthy node lost its lease for %v", time.Duration(nodes[2].Outage()))
				}
			})
		})
	}
}

// A node that is cut off serves until its lease expires, so a copy of its data directory must not replace it sooner.
func TestCopyWaitsForTheLease(t *testing.T) {
	t.Parallel()

	for victim, name := range []string{"leader", "follower"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				bed, configs := simulated(t), trio(t)
				configs[victim].DataDir = t.TempDir()
				nodes := bed.voters(t, configs...)

				time.Sleep(time.Second) // gossip spreads that all are members
				bed.network.Partition(nodes[victim].host)
				synctest.Wait()

				cfg := configs[victim]
				cfg.DataDir, cfg.Join = copyDir(t, cfg.DataDir), []string{nodes[2].GossipAddr()}

				twin, err := bed.newNode(cfg, t.Output())
				if err != nil {
					t.Fatal(err)
				}

				bed.network.Cut(twin.host, nodes[victim].host) // a copy that reaches its original exits
				twin.run(t)

				if took := nodes[2].untilReplaced(t, nodes[victim]); nodes[victim].Leased() {
					t.Errorf("the node was replaced after %v and still serves", took)
				}

				poll(t, "the copy has a lease", twin.Leased)
			})
		})
	}
}
