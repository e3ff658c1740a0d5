package cluster_test

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue/cluster"
	"github.com/segue-cluster/segue/internal/cluster/membership"
)

const upgradeAdvice = "deploy Segue 0.7.0 first or, if the state is on disks that outlast the nodes, " +
	"stop all nodes, old and new, and start this version on the old data directories"

// A version is a released version of Segue, and the highest protocol that it speaks.
type version struct {
	name     string
	protocol uint16
}

var previous = version{"0.7.0", 10}

func (v version) start(t *testing.T, bed *testbed, cfg cluster.Config) *running {
	t.Helper()

	r, err := bed.newNode(cfg, t.Output())
	if err != nil {
		t.Fatal(err)
	}

	r.Impersonate(v.name, v.protocol)
	r.run(t)

	return r
}

// forOlderVersions runs a test with a version that gossip tells from the previous one, and with one that only its handshake does.
func forOlderVersions(t *testing.T, test func(*testing.T, *testbed, version)) {
	t.Helper()

	for _, v := range []version{{"0.5.0", 9}, {"0.6.0", 10}} {
		t.Run(v.name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) { test(t, simulated(t), v) })
		})
	}
}

// waitsFor requires that a node names an older one and the way to upgrade it, and still does after a long time.
func (r *running) waitsFor(t *testing.T, older *running) {
	t.Helper()

	words := older.name.String() + " runs a version of Segue before 0.7.0"
	r.says(t, words)
	<-time.After(2 * cluster.DefaultFenceAfter)

	if why := r.Waiting(); why == nil || !strings.Contains(why.Error(), words) || !strings.Contains(why.Error(), upgradeAdvice) {
		t.Errorf("Waiting = %v, want %q and %q", why, words, upgradeAdvice)
	}
}

func TestPreviousVersionSharesACluster(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		bed, k := simulated(t), keys(t)
		founder := previous.start(t, bed, cluster.Config{Keys: k, Expect: 1})
		poll(t, "the founder has a lease", founder.Leased)

		own := bed.start(t, cluster.Config{Keys: k, Join: []string{founder.GossipAddr()}})
		poll(t, "this version has a lease", own.Leased)

		late := previous.start(t, bed, cluster.Config{Keys: k, Join: []string{own.GossipAddr()}})
		poll(t, "the previous version has a lease", late.Leased)

		if err := late.Greet(t.Context(), own.ID()); err != nil {
			t.Error(err)
		}
	})
}

// The leader would admit this node, because it runs the previous version.
func TestNoJoinBesideAnOlderMember(t *testing.T) {
	t.Parallel()
	forOlderVersions(t, func(t *testing.T, bed *testbed, older version) {
		t.Helper()

		k := keys(t)
		leader := previous.start(t, bed, cluster.Config{Keys: k, Expect: 1, Voters: 1})
		cfg := cluster.Config{Keys: k, Join: []string{leader.GossipAddr()}, Voters: 1}
		member := older.start(t, bed, cfg)
		poll(t, "the older node has a lease", member.Leased)

		own := bed.start(t, cfg)
		own.waitsFor(t, member)

		if _, joined := leader.member(own.ID()); joined || !member.Leased() {
			t.Fatalf("this version has joined: %v; the older one has a lease: %v", joined, member.Leased())
		}

		member.crash(t)
		poll(t, "this version joins once the older one is gone", own.Leased)
	})
}

func TestNoFormationBesideAnOlderNode(t *testing.T) {
	t.Parallel()
	forOlderVersions(t, func(t *testing.T, bed *testbed, older version) {
		t.Helper()

		k := keys(t)
		founder := older.start(t, bed, cluster.Config{Keys: k, Expect: 1})
		poll(t, "the older node has a lease", founder.Leased)

		own := bed.start(t, cluster.Config{Keys: k, Expect: 1, Join: []string{founder.GossipAddr()}, IgnoreSilentSeeds: true})
		own.waitsFor(t, founder)

		if !own.Status().Virgin || !founder.Leased() {
			t.Errorf("this version is in no cluster: %v; the older one has a lease: %v", own.Status().Virgin, founder.Leased())
		}

		founder.crash(t)
		own.says(t, "not forming a cluster")
		own.waitsFor(t, founder)
	})
}

func TestOlderNodeCannotJoin(t *testing.T) {
	t.Parallel()
	forOlderVersions(t, func(t *testing.T, bed *testbed, older version) {
		t.Helper()

		k := keys(t)
		leader := bed.found(t, cluster.Config{Keys: k})
		cfg := cluster.Config{Keys: k, Join: []string{leader.GossipAddr()}}
		stray := older.start(t, bed, cfg)
		stray.says(t, upgradeAdvice)

		poll(t, "this version still joins", bed.start(t, cfg).Leased)

		if _, joined := leader.member(stray.ID()); joined {
			t.Error("the older node has joined")
		}
	})
}

// An operator restarts the only voter with this version, while an older host still has its state in memory.
func TestLeaderSparesAnOlderMember(t *testing.T) {
	t.Parallel()
	checkOlderMemberIsSpared(t, cluster.DefaultFenceAfter)
}

// The fence is due together with the suspension, and the leader proposes fences first.
func TestLeaderSparesAnOlderMemberAtTheEarliestFence(t *testing.T) {
	t.Parallel()
	checkOlderMemberIsSpared(t, lease)
}

func checkOlderMemberIsSpared(t *testing.T, fenceAfter time.Duration) {
	t.Helper()
	forOlderVersions(t, func(t *testing.T, bed *testbed, older version) {
		t.Helper()

		k := keys(t)
		voter := cluster.Config{
			Keys: k, Expect: 1, Voters: 1, Keeper: true, DataDir: t.TempDir(), Bind: bed.unusedAddr(), FenceAfter: fenceAfter,
		}
		first := older.start(t, bed, voter)
		host := older.start(t, bed, cluster.Config{Keys: k, Join: []string{first.GossipAddr()}, Voters: 1})
		poll(t, "the host has a lease and no vote", func() bool {
			return host.Leased() && at(first, host.ID()).Raft == membership.RoleNonvoter
		})

		first.crash(t)
		voter.Name = first.name

		own := bed.start(t, voter)
		own.waitsFor(t, host)

		if m, _ := own.member(host.ID()); m.Inc != host.Inc() || m.Fenced || !m.Suspended {
			t.Fatalf("the leader records the running host as %+v, want it only suspended", m)
		}

		own.crash(t)

		voter.FenceAfter = cluster.DefaultFenceAfter // the host may need more than a lease to reconnect
		previous.start(t, bed, voter)
		poll(t, "the host serves again under the previous version", host.Leased)
	})
}
