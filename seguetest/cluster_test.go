package seguetest_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/node"
	"github.com/segue-cluster/segue/seguetest"
	"github.com/segue-cluster/segue/store/memstore"
)

type (
	pageV1 struct{ Visits int64 }
	pageV2 struct{ Views int64 }
	visit  struct{ Count int64 }
)

var (
	oldPage  = schema.MustDefine[pageV1]("page", 1)
	oldVisit = node.Declare[visit, visit](oldPage, "visit")

	newPage  = schema.MustDefine[pageV2]("page", 2, schema.Lens(1, "Rename Visits.", schema.Rename("Visits", "Views")))
	newVisit = node.Declare[visit, visit](newPage, "visit")
)

func oldKinds() []node.Kind {
	return []node.Kind{node.NewKind(oldPage,
		oldVisit.On(func(_ *node.Turn, p *pageV1, m visit) (visit, error) {
			p.Visits += m.Count

			return visit{p.Visits}, nil
		}))}
}

func newKinds() []node.Kind {
	return []node.Kind{node.NewKind(newPage,
		newVisit.On(func(_ *node.Turn, p *pageV2, m visit) (visit, error) {
			p.Views += m.Count

			return visit{p.Views}, nil
		}))}
}

func wantVisit(t *testing.T, n *seguetest.Node, want int64) {
	t.Helper()

	if got, err := node.Call[visit](t.Context(), n.Node, "page/home", visit{1}); err != nil || got.Count != want {
		t.Fatalf("visit = %v, %v, want %d", got, err, want)
	}
}

func TestUpgrade(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := seguetest.New(t)
		old := c.Start(node.Config{Release: "1.0.0", Kinds: oldKinds()})
		if _, err := oldVisit.Call(t.Context(), old.Node, "home", visit{1}); err != nil {
			t.Fatal(err)
		}

		next := c.Start(node.Config{Release: "1.1.0", Kinds: newKinds()})
		c.Rollout("1.1.0")

		got, err := newVisit.Call(t.Context(), next.Node, "home", visit{1})
		if err != nil || got.Count != 2 {
			t.Errorf("visit = %v, %v, want 2", got, err)
		}
	})
}

func TestUndo(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := seguetest.New(t)
		old := c.Start(node.Config{Kinds: oldKinds()})
		wantVisit(t, old, 1)

		next := c.Start(node.Config{Release: "1.1.0", Kinds: newKinds()})
		forward := c.Rollout("1.1.0")
		wantVisit(t, next, 2)

		if back := c.Undo(); forward.Ledger.Moved != 1 || back.Ledger.Moved != 1 || back.Undoes != forward.Revision {
			t.Errorf("Rollout() = %+v, Undo() = %+v, want one move each", forward, back)
		}

		c.Kill(next)
		wantVisit(t, old, 3)
	})
}

func TestClustersUseOneStoreInTurn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		database := memstore.New(memstore.Config{Shared: true})

		for visits := range int64(2) {
			c := seguetest.New(t)
			n := c.Start(node.Config{Store: database.Open(), Durability: node.DurabilitySync, Kinds: oldKinds()})
			wantVisit(t, n, visits+1)

			if err := c.Stop(n); err != nil {
				t.Fatal(err)
			}
		}
	})
}

func TestStopWritesCheckpointAndKillDoesNot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := seguetest.New(t)
		cfg := node.Config{Name: "a", DataDir: t.TempDir(), Volatile: true, Checkpoint: true, Kinds: oldKinds()}
		first := c.Start(cfg)
		wantVisit(t, first, 1)

		if err := c.Stop(first); err != nil {
			t.Fatal(err)
		}

		second := c.Start(cfg)
		c.Kill(first) // must not affect its successor
		wantVisit(t, second, 2)
		c.Advance(5 * time.Second)
		c.Kill(second)

		if _, err := node.Call[visit](t.Context(), c.Start(cfg).Node, "page/home", visit{1}); !errors.Is(err, segue.ErrProcessLost) {
			t.Errorf("call after Kill = %v, want %v", err, segue.ErrProcessLost)
		}
	})
}

func TestKilledNodeKeepsItsStateByDefault(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, cfg := seguetest.New(t), node.Config{Name: "a", Kinds: oldKinds()}
		first := c.Start(cfg)
		wantVisit(t, first, 1)
		c.Kill(first)
		wantVisit(t, c.Start(cfg), 2)
	})
}

func TestPartitionAppliesToLaterNodes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := seguetest.New(t)
		first := c.Start(node.Config{Kinds: oldKinds()})
		wantVisit(t, first, 1)
		c.Partition(first)

		late := c.Launch(node.Config{Kinds: oldKinds()})
		c.Advance(10 * time.Second)

		if s, err := c.Admin().Status(t.Context()); err != nil || s.Health != admin.Forming {
			t.Errorf("Status() = %+v, %v, want a node that has not joined", s, err)
		}

		c.Heal()
		c.WaitReady(late)
		wantVisit(t, late, 2)
	})
}

func TestRolloutAfterLosingAVoter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := seguetest.New(t)
		for range 3 {
			c.Launch(node.Config{Expect: 3})
		}

		wantVisit(t, c.Start(node.Config{Kinds: oldKinds()}), 1)
		next := c.Start(node.Config{Release: "1.1.0", Kinds: newKinds()})
		c.Kill(c.Nodes()[0])
		c.Advance(10 * time.Second)
		c.Rollout("1.1.0")
		wantVisit(t, next, 2)
	})
}

// fatalPanics turns a fatal test failure into a panic with its message.
type fatalPanics struct{ testing.TB }

func (fatalPanics) Fatalf(format string, args ...any) { panic(fmt.Sprintf(format, args...)) }

func TestFailuresNameTheirCause(t *testing.T) {
	for want, fail := range map[string]func(c *seguetest.Cluster){
		"no-such-cookie": func(c *seguetest.Cluster) { c.Start(node.Config{CookieFile: "no-such-cookie"}) },
		"is not ready":   func(c *seguetest.Cluster) { c.Start(node.Config{Join: []string{c.Addr("absent")}}) },
		"9.9.9":          func(c *seguetest.Cluster) { c.Start(node.Config{Kinds: oldKinds()}); c.Rollout("9.9.9") },
	} {
		synctest.Test(t, func(t *testing.T) {
			defer func() {
				if got := fmt.Sprint(recover()); !strings.Contains(got, want) {
					t.Errorf("failure = %s, want it to contain %q", got, want)
				}
			}()

			fail(seguetest.New(fatalPanics{t}))
		})
	}
}
