//go:build scenarios || postgres

package rollout_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/internal/testkit/testcluster"
	"github.com/segue-cluster/segue/node"
	"github.com/segue-cluster/segue/store/memstore"
)

// A manualSite is a cluster in which one node of release 1.0.0 has counted each counter once. No orchestrator acts on it.
type manualSite struct {
	*testcluster.Cluster

	t     *testing.T
	old   *testcluster.Node
	equip func(*node.Config)
	dir   string
	used  atomic.Int64 // counts the conversions and activations of the release that lossy returns
}

func onSite(t *testing.T, equip func(*manualSite, *node.Config), test func(*manualSite)) {
	t.Helper()
	t.Parallel()

	synctest.Test(t, func(t *testing.T) {
		s := &manualSite{Cluster: testcluster.New(t, testcluster.Config{}), t: t, dir: t.TempDir()}
		s.equip = func(cfg *node.Config) { equip(s, cfg) }
		s.old = s.launch("old", good("1.0.0"))
		s.WaitReady(s.old)

		for i := range counterCount {
			if _, err := node.Ask[meter](t.Context(), s.old.Node, address(i), "add", none{}); err != nil {
				t.Fatal(err)
			}
		}

		test(s)
	})
}

func inMemory(*manualSite, *node.Config) {}

func inCheckpoint(s *manualSite, cfg *node.Config) {
	cfg.DataDir, cfg.Checkpoint = s.dir+"/"+cfg.Name, true
}

func onDisk(s *manualSite, cfg *node.Config) {
	inCheckpoint(s, cfg)
	cfg.Durability = node.DurabilityAsync
}

func inDatabase() func(*manualSite, *node.Config) {
	var database *memstore.Disk

	return func(s *manualSite, cfg *node.Config) {
		if database == nil {
			database = memstore.New(memstore.Config{Shared: true})
		}

		cfg.DataDir = s.dir + "/" + cfg.Name
		cfg.Durability, cfg.Store = node.DurabilitySync, database.Open()
	}
}

func (s *manualSite) launch(name string, cfg node.Config) *testcluster.Node {
	cfg.Name = name
	s.equip(&cfg)

	return s.Launch(cfg)
}

// lossy returns a release whose conversion erases the counters, and whose hook before_move fails.
func (s *manualSite) lossy() node.Config {
	erase := func(int64) (int64, error) {
		s.used.Add(1)

		return 0, nil
	}

	cfg := releaseOf("1.1.0", schema.MustDefine[meter]("counter", 2, schema.Lens(1, "Erases.", schema.Convert("n", erase, erase))), add,
		node.OnActivate(func(context.Context, string, *meter) (func(node.Reason), error) {
			s.used.Add(1)

			return func(node.Reason) {}, nil
		}))
	cfg.RolloutHooks.BeforeMove.Func = func(context.Context, admin.HookCall) error { return errBug }

	return cfg
}

func (s *manualSite) awaitUnready(n *testcluster.Node, reason string) {
	s.t.Helper()
	s.Eventually(func() error {
		if err := n.Ready(s.t.Context()); err == nil || !strings.Contains(err.Error(), reason) {
			return errors.Join(fmt.Errorf("want a node that is unready with %q", reason), err)
		}

		return nil
	})
}

func (s *manualSite) reject(cfg node.Config) *testcluster.Node {
	s.t.Helper()

	n := s.launch("bad", cfg)
	s.awaitUnready(n, "segue rollout retry 1")

	return n
}

func (s *manualSite) get(n *testcluster.Node, i int) (meter, error) {
	ctx, cancel := context.WithTimeout(s.t.Context(), 5*time.Second)
	defer cancel()

	return node.Ask[meter](ctx, n.Node, address(i), "get", none{})
}

func (s *manualSite) wantCounters(n *testcluster.Node) {
	s.t.Helper()
	s.Advance(time.Second)
	s.WaitReady(n)

	for i := range counterCount {
		if got, err := s.get(n, i); err != nil || got.N != 1 {
			s.t.Fatalf("%s = %v, %v, want 1", address(i), got, err)
		}
	}
}

func (s *manualSite) wantStanding(n *testcluster.Node, want admin.Standing, why string) {
	s.t.Helper()

	status, err := n.Admin().Status(s.t.Context())
	if err != nil || !slices.ContainsFunc(status.Releases, func(r admin.Release) bool {
		return r.Release == n.Name().Release && r.Standing == want && strings.Contains(r.DecidedBy, why)
	}) {
		s.t.Errorf("the releases are %+v, %v; want that of %s to be %s: %s", status.Releases, err, n.Name(), want, why)
	}

	members, err := n.Admin().Members(s.t.Context())
	if err != nil || !slices.ContainsFunc(members, func(m admin.Member) bool { return m.Node == n.Name().String() && m.Standing == want }) {
		s.t.Errorf("the members are %+v, %v; want %s to be %s", members, err, n.Name(), want)
	}
}

// hold leaves the state with a release that was rejected.
func (s *manualSite) hold() *testcluster.Node {
	s.t.Helper()

	holder := s.reject(s.lossy())
	s.used.Store(0)
	s.MustStop(s.old)
	s.Advance(time.Minute)

	return holder
}

func TestHolderRunsNothingAndGivesTheStateBack(t *testing.T) {
	onSite(t, inMemory, func(s *manualSite) {
		const command = "segue allow-release 1.1.0"

		holder := s.hold()
		s.awaitUnready(holder, "holds 12 shards without serving; start a node of an approved release, or let this one serve with: "+command)
		s.wantStanding(holder, admin.Rejected, "before_move failed")

		if status, err := holder.Admin().Status(s.t.Context()); err != nil || status.Health != admin.Unavailable || status.Next[0] != command {
			s.t.Errorf("status = %s %q, %v; want it unavailable, with the command", status.Health, status.Next, err)
		}

		if _, metrics := holder.Probe(s.t.Context(), "/metrics"); !strings.Contains(metrics, "segue_unserved_shards 12") {
			s.t.Error("the gauge segue_unserved_shards is not 12")
		}

		if got, err := s.get(holder, 0); err == nil || !strings.Contains(err.Error(), command) {
			s.t.Errorf("a call returns %v, %v; want an error with the command", got, err)
		}

		s.wantCounters(s.launch("again", good("1.0.0")))

		if n := s.used.Load(); n > 0 {
			s.t.Errorf("the holder has run %d conversions or hooks", n)
		}
	})
}

func TestFixTakesTheStateFromAHolder(t *testing.T) {
	onSite(t, inMemory, func(s *manualSite) {
		s.hold()

		unfit := s.launch("unfit", incompatible("2.0.0"))
		s.awaitUnready(unfit, "cannot take the cluster's state")
		s.MustStop(unfit)

		// The fix has another version 2 than the holder.
		type noted struct {
			N    int64  `msgpack:"n"`
			Note string `msgpack:"note"`
		}

		fix := good("1.2.0")
		fix.Kinds = []node.Kind{node.NewKind(schema.MustDefine[noted]("counter", 2, schema.Lens(1, "Adds a note.", schema.Add("note", ""))),
			node.On("add", func(*node.Turn, *noted, none) (meter, error) { return meter{}, nil }),
			node.Query("get", func(_ *node.Turn, c *noted, _ none) (meter, error) { return meter{c.N}, nil }))}
		s.wantCounters(s.launch("fix", fix))
	})
}

func TestStoppingNodeIsTheReference(t *testing.T) {
	onSite(t, func(_ *manualSite, cfg *node.Config) { cfg.SuccessorWait = 2 * time.Minute }, func(s *manualSite) {
		s.old.Terminate()
		s.Advance(2 * time.Second)
		s.reject(s.lossy())
		s.wantCounters(s.old)
		s.wantCounters(s.launch("again", good("1.0.0")))
	})
}

func TestOverrideSurvivesARestartUntilItIsRevoked(t *testing.T) {
	onSite(t, onDisk, func(s *manualSite) {
		var j journal

		cfg := j.hooked(good("1.1.0"), func(context.Context, admin.HookCall) error { return errBug })
		n := s.reject(cfg)

		if _, err := n.Admin().RevokeRelease(s.t.Context(), "1.1.0"); !errors.Is(err, segue.ErrRefused) {
			s.t.Errorf("revoking no override: %v, want a refusal", err)
		}

		s.allow(n)
		s.MustStop(s.old)
		s.MustStop(n)

		n = s.launch("bad", cfg)
		s.wantCounters(n)
		s.wantStanding(n, admin.Approved, "an operator allowed it")

		if _, err := n.Admin().RevokeRelease(s.t.Context(), "1.1.0"); err != nil {
			s.t.Fatal(err)
		}

		s.awaitUnready(n, "an operator revoked its override")
		s.wantCounters(s.launch("again", good("1.0.0")))
	})
}

func TestFixGoesOnTrialAloneIfTheApprovedReleaseIsGone(t *testing.T) {
	onSite(t, inDatabase(), func(s *manualSite) {
		for i := range 3 { // they keep the quorum
			s.WaitReady(s.Launch(node.Config{Name: fmt.Sprint("keeper", i), Release: "0.0.1", Voters: 3}))
		}

		s.Advance(10 * time.Second)
		s.Kill(s.old)

		fix := s.launch("fix", good("1.0.1"))
		s.Advance(100 * time.Second)
		s.awaitUnready(fix, "waiting up to 2m0s for release 1.0.0 to return")
		s.wantCounters(fix)
		s.Advance(5 * time.Second)
		s.wantStanding(fix, admin.Approved, "not compared: release 1.0.0 did not answer")
	})
}

func TestReleaseUndoneInItsBakeNeverTurnsReady(t *testing.T) {
	onSite(t, inMemory, func(s *manualSite) {
		cfg := good("1.1.0")
		cfg.Rollout.Bake = time.Hour

		n := s.launch("new", cfg)
		s.awaitUnready(n, "is baking")

		if _, err := n.Admin().UndoRollout(s.t.Context(), admin.UndoRequest{}); err != nil {
			s.t.Fatal(err)
		}

		s.Advance(time.Minute)
		s.awaitUnready(n, "rollout 2 undid it")
		s.wantCounters(s.old)
	})
}

// versioned returns a release with version 2 of the counters, whose hook before_move fails.
func versioned() node.Config {
	keep := func(n int64) (int64, error) { return n, nil }

	cfg := releaseOf("1.1.0", schema.MustDefine[meter]("counter", 2, schema.Lens(1, "Changes nothing.", schema.Convert("n", keep, keep))), add)
	cfg.RolloutHooks.BeforeMove.Func = func(context.Context, admin.HookCall) error { return errBug }

	return cfg
}

func waitsBriefly(s *manualSite, cfg *node.Config) {
	onDisk(s, cfg)
	cfg.SuccessorWait = 5 * time.Second
}

func TestFixTakesTheStateFromARestartedHolder(t *testing.T) {
	onSite(t, waitsBriefly, func(s *manualSite) {
		s.Kill(s.hold())
		s.launch("bad", s.lossy())
		s.Advance(30 * time.Second)
		s.wantCounters(s.launch("fix", good("1.2.0")))
	})
}

func TestEphemeralDirectoryKeepsNoStateFromAHolder(t *testing.T) {
	onSite(t, func(s *manualSite, cfg *node.Config) { onDisk(s, cfg); cfg.EphemeralDataDir = true }, func(s *manualSite) {
		s.awaitUnready(s.hold(), "holds 12 shards")
		s.wantCounters(s.launch("fix", good("1.2.0")))
	})
}

func TestHolderConvertsBackWhatItHasServed(t *testing.T) {
	t.Parallel()

	for _, next := range []string{"1.0.0", "1.2.0"} {
		t.Run(next, func(t *testing.T) {
			onSite(t, inCheckpoint, func(s *manualSite) {
				n := s.reject(versioned())
				s.allow(n)
				s.MustStop(s.old)
				s.wantCounters(n)

				if _, err := n.Admin().RevokeRelease(s.t.Context(), "1.1.0"); err != nil {
					s.t.Fatal(err)
				}

				s.MustStop(n)
				s.awaitUnready(s.launch("bad", versioned()), "holds 12 shards")
				s.wantCounters(s.launch("next", good(next)))
			})
		})
	}
}

func (s *manualSite) allow(n *testcluster.Node) {
	s.t.Helper()

	if _, err := n.Admin().AllowRelease(s.t.Context(), n.Name().Release); err != nil {
		s.t.Fatal(err)
	}

	s.WaitReady(n)
}

// The rejected node is deleted while the others are stopped. It must not have got their shards, as a mirror, or their votes.
func TestStopOnLastingDisksDoesNotDependOnARejectedNode(t *testing.T) {
	t.Parallel()

	for _, names := range [][]string{{"old"}, {"old", "second", "third"}} {
		t.Run(fmt.Sprint(len(names), " nodes"), func(t *testing.T) {
			onSite(t, func(s *manualSite, cfg *node.Config) {
				onDisk(s, cfg)
				cfg.Mirrors = 1
			}, func(s *manualSite) {
				nodes := []*testcluster.Node{s.old}
				for _, name := range names[1:] {
					nodes = append(nodes, s.launch(name, good("1.0.0")))
				}

				s.Advance(10 * time.Second)
				bad := s.reject(s.lossy())
				s.Advance(5 * time.Second)

				for _, n := range nodes {
					n.Terminate()
				}

				for _, n := range nodes {
					s.MustStop(n)
				}

				s.Kill(bad)

				for i, name := range names {
					nodes[i] = s.launch(name, good("1.0.0"))
				}

				s.Advance(time.Minute)
				s.wantCounters(nodes[0])
			})
		})
	}
}

func TestRejectionOutlivesTheClusterInASharedStore(t *testing.T) {
	onSite(t, inDatabase(), func(s *manualSite) {
		bad := s.reject(s.lossy())
		s.Advance(time.Second)
		s.MustStop(bad)
		s.MustStop(s.old)

		s.awaitUnready(s.launch("first", good("1.1.0")), "a former cluster on this store rejected it")
		s.wantCounters(s.launch("second", good("1.0.0")))
	})
}

func TestLastOldNodeServesUntilTheFirstStageIsJudged(t *testing.T) {
	onSite(t, onDisk, func(s *manualSite) {
		cfg := erring("1.1.0", always)
		cfg.Rollout.Stages, cfg.Rollout.StageTime = []int{50, 100}, 30*time.Second

		n := s.launch("new", cfg)
		s.awaitUnready(n, "is gating")
		s.old.Terminate()

		for i := range 20 * counterCount {
			ctx, cancel := context.WithTimeout(s.t.Context(), 50*time.Millisecond)
			_, _ = node.Ask[meter](ctx, n.Node, address(i), "add", none{}) // the gate counts the failures

			cancel()
			s.Advance(20 * time.Millisecond)
		}

		s.Advance(time.Minute)
		s.wantStanding(n, admin.Rejected, "errors")
	})
}

func TestCheckpointIsSampledBeforeAnApproval(t *testing.T) {
	onSite(t, inCheckpoint, func(s *manualSite) {
		s.MustStop(s.old)

		unfit := s.launch("old", incompatible("2.0.0"))
		s.awaitUnready(unfit, "24 of 24 sampled processes of kind counter")
		s.MustStop(unfit)
		s.wantCounters(s.launch("old", good("1.0.0")))
	})
}
