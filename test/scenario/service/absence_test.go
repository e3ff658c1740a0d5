//go:build scenarios

package service_test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/node"
	"github.com/segue-cluster/segue/seguetest"
	"github.com/segue-cluster/segue/store/memstore"
)

// launch starts a node on its machine again, without waiting for it.
func (s *site) launch(cfg node.Config) *seguetest.Node {
	s.t.Helper()

	cfg.Store = s.disks[cfg.Name].Open()

	n := s.Launch(cfg)
	s.configs[n] = cfg

	return n
}

// trio starts three voters with embedded stores, and waits until each owns shards.
func (s *site) trio(cfg node.Config) []*seguetest.Node {
	s.t.Helper()

	cfg.Voters = 3
	cfg.Shards = 12
	cfg.BalanceAfter = time.Second
	nodes := []*seguetest.Node{s.start(cfg), s.start(cfg), s.start(cfg)}

	s.awaitStatus(func(st *admin.Status) bool {
		return st.Voters == 3 && st.Shards.Owned == 12 && len(s.shardsOf(nodes[2])) > 0
	})

	return nodes
}

func (s *site) awaitStatus(holds func(*admin.Status) bool) {
	s.t.Helper()
	s.Eventually(func() error {
		status, err := s.Admin().Status(s.t.Context())
		if err != nil || !holds(&status) {
			return errors.Join(fmt.Errorf("status: %+v", status), err)
		}

		return nil
	})
}

func (s *site) shardsOf(n *seguetest.Node) []admin.Owner {
	s.t.Helper()

	owners, err := s.Admin().Owners(s.t.Context(), admin.OwnerFilter{Node: n.Name().String()})
	if err != nil {
		s.t.Fatal(err)
	}

	return slices.DeleteFunc(owners, func(o admin.Owner) bool { return o.Owner != n.Name().String() })
}

func (s *site) leader() *seguetest.Node {
	s.t.Helper()

	status, err := s.Admin().Status(s.t.Context())

	for _, n := range s.Nodes() {
		if n.Name().String() == status.Leader {
			return n
		}
	}

	s.t.Fatalf("no leader: %+v, %v", status, err)

	return nil
}

func TestCrashInARollbackToNodesWithoutAStore(t *testing.T) {
	onBothStores(t, func(t *testing.T, s *site) { //nolint:thelper // the body of a subtest
		slow := action("slow", func(*node.Turn, *counter) error { time.Sleep(3 * time.Second); return nil })
		cfg := release("1.0.0", slow)
		cfg.Voters = 1

		old := s.Start(cfg)
		source := s.start(release("2.0.0", slow))
		s.Rollout("2.0.0")
		eachKey(func(key string) { add(t, old, key, 1) })

		go ask(t, source, "k0", "slow") // keeps the handoff of its shard open

		if _, err := s.Admin().UndoRollout(t.Context(), admin.UndoRequest{}); err != nil {
			t.Fatal(err)
		}

		s.Advance(time.Second)

		if !slices.ContainsFunc(s.shardsOf(source), func(o admin.Owner) bool { return o.Session != 0 }) {
			t.Fatal("no handoff is open")
		}

		s.Kill(source)
		s.Advance(time.Minute)
		s.boot(s.configs[source])
		eachKey(func(key string) { add(t, old, key, 2) })
		s.wantNoLosses()
	})
}

func TestUnusedShardsDoNotWaitForADeadDisk(t *testing.T) {
	onSite(t, false, func(t *testing.T, s *site) { //nolint:thelper // the body of a subtest
		nodes := s.trio(release("1.0.0"))
		used, key := s.shardsOf(nodes[2])[0].Shard, ""

		inUsed := func(k string) bool { return segue.ShardOf(segue.Address{Kind: "c", Key: k}, 12) == used }

		for i := 0; !inUsed(key) || key == ""; i++ {
			key = fmt.Sprint("used", i)
		}

		add(t, nodes[0], key, 1)
		s.Kill(nodes[2])
		s.awaitStatus(func(st *admin.Status) bool { return st.Shards.Waiting == 1 && st.Shards.Owned == 11 })
		wantError(t, nodes[0], key, "get", segue.ErrDeadline)

		eachKey(func(k string) {
			if !inUsed(k) {
				add(t, nodes[0], k, 1)
			}
		})

		s.boot(s.configs[nodes[2]])
		add(t, nodes[0], key, 2)
		s.wantNoLosses()
	})
}

// mirroredTrio is [site.trio] with one write to each key, and a mirror for every shard in use.
func (s *site) mirroredTrio() []*seguetest.Node {
	s.t.Helper()

	nodes := s.trio(release("1.0.0", node.Mirrors(1)))
	eachKey(func(key string) { add(s.t, nodes[0], key, 1) })
	s.Advance(5 * time.Second)
	s.awaitStatus(func(st *admin.Status) bool { return st.Health == admin.Healthy && st.Shards.Mirrored > 0 })

	return nodes
}

// The log cannot show that such a shard is empty, so without a mirror it would wait for the disk.
func TestEmptiedShardsKeepTheirMirrors(t *testing.T) {
	onSite(t, false, func(t *testing.T, s *site) { //nolint:thelper // the body of a subtest
		nodes := s.mirroredTrio()
		eachKey(func(key string) { expect(t, nodes[0], key, "end", 1) })
		s.Advance(2 * handoff.Retention)

		// A rollout ends the mirrors that no shard is assigned.
		next := s.start(release("2.0.0", node.Mirrors(1)))
		s.Rollout("2.0.0")
		s.Advance(5 * time.Second)
		s.start(release("2.0.0", node.Mirrors(1)))
		s.Advance(5 * time.Second)
		s.Kill(next)
		s.Advance(time.Minute)
		eachKey(func(key string) { add(t, nodes[0], key, 1) })
		s.wantNoLosses()
	})
}

func TestMirrorsReplaceADiskLostInAPowerFailure(t *testing.T) {
	onSite(t, false, func(t *testing.T, s *site) { //nolint:thelper // the body of a subtest
		nodes := s.mirroredTrio()
		eachKey(func(key string) { add(t, nodes[0], key, 2) })
		s.crash()

		a, b := s.launch(s.configs[nodes[0]]), s.launch(s.configs[nodes[1]])
		s.WaitReady(a, b)
		s.Advance(time.Minute)
		eachKey(func(key string) { add(t, a, key, 3) })

		late := s.boot(s.configs[nodes[2]]) // its copies are stale now
		eachKey(func(key string) { add(t, late, key, 4) })
		s.wantNoLosses()
	})
}

func TestStaleMirrorDoesNotReplaceItsOwner(t *testing.T) {
	onSite(t, false, func(t *testing.T, s *site) { //nolint:thelper // the body of a subtest
		keeper := s.Start(node.Config{Voters: 1})
		cfg := release("1.0.0", node.Mirrors(1))
		cfg.BalanceAfter = time.Hour
		owner := s.start(cfg)
		add(t, owner, "k", 1)

		mirror := s.start(cfg)
		s.awaitStatus(func(st *admin.Status) bool { return st.Shards.Mirrored == 1 })

		// The mirror is fenced while the owner is suspended. The owner then returns, and writes alone.
		s.Partition(mirror)
		s.Advance(time.Second) // its lease ends first, so it cannot take over
		s.Partition(owner)
		s.Kill(mirror)
		s.Advance(7 * time.Second)

		if _, err := keeper.Admin().ForceLeave(t.Context(), mirror.Name().String()); err != nil {
			t.Fatal(err)
		}

		s.Heal()
		add(t, owner, "k", 2)
		s.Kill(owner)
		s.Advance(time.Minute)

		mirror = s.boot(s.configs[mirror])
		wantError(t, mirror, "k", "get", segue.ErrDeadline)
		add(t, s.boot(s.configs[owner]), "k", 3)
	})
}

func TestStopDuringARestart(t *testing.T) {
	for _, moment := range []string{"start", "joined"} {
		t.Run(moment, func(t *testing.T) {
			onSite(t, false, func(t *testing.T, s *site) { //nolint:thelper // the body of a subtest
				nodes := s.trio(release("1.0.0"))
				eachKey(func(key string) { add(t, nodes[0], key, 1) })

				n := s.leader()
				s.Kill(n)
				n = s.launch(s.configs[n])

				for moment == "joined" && !strings.Contains(n.Logs(), "msg=joined") {
					s.Advance(time.Millisecond)
				}

				if err := s.Stop(n); err != nil {
					t.Fatal(err)
				}

				members, err := s.Admin().Members(t.Context())
				if slices.ContainsFunc(members, func(m admin.Member) bool { return m.Node == n.Name().String() && m.Raft == "voter" }) {
					t.Errorf("the node has kept its vote: %+v, %v", members, err)
				}

				eachKey(func(key string) { add(t, s.Nodes()[0], key, 2) })
			})
		})
	}
}

func TestStopThatCannotRegainItsShardsFails(t *testing.T) {
	for name, obstruct := range map[string]func(*site, *seguetest.Node){
		"no leader":        func(s *site, _ *seguetest.Node) { s.Partition(s.Nodes()...) },
		"unreadable store": func(s *site, n *seguetest.Node) { s.disk(n).Inject(memstore.Faults{Write: errUnreachable}) },
	} {
		t.Run(name, func(t *testing.T) {
			onSite(t, false, func(t *testing.T, s *site) { //nolint:thelper // the body of a subtest
				nodes := s.trio(release("1.0.0"))
				eachKey(func(key string) { add(t, nodes[0], key, 1) })

				n := nodes[2]
				s.Kill(n)
				obstruct(s, n)

				if err := s.Stop(s.launch(s.configs[n])); err == nil || !strings.Contains(err.Error(), "wait for it") {
					t.Errorf("the node ended with %v, want the shards on its disk reported", err)
				}

				s.Heal()
				s.disk(n).Inject(memstore.Faults{})
				n = s.boot(s.configs[n])
				eachKey(func(key string) { add(t, n, key, 2) })
			})
		})
	}
}

func TestRejectedReleaseGetsNoShardsAfterAReboot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t, false)
		good := release("1.0.0")
		good.Name = "good"
		good.DataDir = t.TempDir()
		good.Checkpoint = true
		bad := release("1.1.0")
		bad.Name = "bad"
		bad.DataDir = t.TempDir()
		bad.Checkpoint = true
		bad.AutoRollout = true

		old := s.Start(good)
		eachKey(func(key string) { add(t, old, key, 1) })

		rejected := s.Launch(bad)
		s.awaitStatus(func(st *admin.Status) bool { return st.Rollout != nil })

		if _, err := s.Admin().AbortRollout(t.Context(), 1, admin.AbortRequest{}); err != nil {
			t.Fatal(err)
		}

		s.WaitRollout(1)

		// The first node assigns its shards to the second, which stops before it receives any.
		s.Kill(rejected)

		if err := s.Stop(old); err != nil {
			t.Log(err)
		}

		for range 3 {
			old = s.Launch(good)
			rejected = s.Launch(bad)
			s.WaitReady(old)
			s.Advance(10 * time.Second)

			if got := len(s.shardsOf(rejected)); got > 0 || probe(t, rejected, "/readyz") == "" {
				t.Fatalf("the rejected release has %d shards; readiness: %q", got, probe(t, rejected, "/readyz"))
			}

			eachKey(func(key string) { expect(t, old, key, "get", 1) })

			if err := s.Stop(old, rejected); err != nil {
				t.Fatal(err)
			}
		}
	})
}
