package node_test

import (
	"errors"
	"fmt"
	"net/http"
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
)

type (
	guestList struct{ Names []string }
	invite    struct {
		Takes, Again time.Duration
		Cards        int // messages to a slow receiver
	}
	guestCount struct {
		Invitations int
		Packed      bool // the state was packed since the last invitation, and so has lost its spare capacity
	}
)

func guestKind(parts ...schema.Part) node.Kind {
	const spare = 50

	count := func(_ *node.Turn, s *guestList, _ struct{}) (guestCount, error) {
		return guestCount{len(s.Names) / 2, cap(s.Names) < spare}, nil
	}

	return node.NewKind(schema.MustDefine[guestList]("guests", 1, parts...), node.Query("count", count),
		node.On("invite", func(t *node.Turn, s *guestList, m invite) (_ struct{}, err error) {
			time.Sleep(m.Takes) // a slow handler

			s.Names = append(slices.Grow(s.Names, spare), "guest", "partner")
			if m.Again > 0 {
				err = t.After("again", m.Again, invite{})
			}

			for range m.Cards {
				err = errors.Join(err, t.Send("guests/slow", invite{Takes: time.Second}))
			}

			return struct{}{}, err
		}))
}

// governed is a cluster of one node with a memory limit of 100 MiB.
type governed struct {
	*nodes

	n   *testcluster.Node
	mib *atomic.Uint64
}

func runGoverned(t *testing.T, kind node.Kind, test func(g governed)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		cfg := releaseWith("1.0.0", kind)
		g := governed{nodes: newNodes(t), mib: limitedTo100MiB(&cfg)}
		g.n = g.Start(cfg)
		test(g)
	})
}

func (g governed) use(mib uint64) {
	g.mib.Store(mib)
	time.Sleep(time.Second) // the governor reads the new usage
}

func (g governed) invite(key string, m invite, want error) {
	g.tb.Helper()

	if _, err := node.Call[struct{}](g.tb.Context(), g.n.Node, "guests/"+key, m); !errors.Is(err, want) {
		g.tb.Errorf("invitation to %s = %v, want %v", key, err, want)
	}

	synctest.Wait()
}

func (g governed) want(key string, want guestCount) {
	g.tb.Helper()

	if got, err := node.Ask[guestCount](g.tb.Context(), g.n.Node, "guests/"+key, "count", nil); err != nil || got != want {
		g.tb.Errorf("%s = %+v, %v; want %+v", key, got, err, want)
	}
}

func TestGovernorPacksOnlyUnderPressure(t *testing.T) {
	t.Parallel()

	checked := schema.Validate(func(guestList) error { return nil })

	for _, kind := range []node.Kind{guestKind(), guestKind(checked)} {
		runGoverned(t, kind, func(g governed) {
			g.use(49)
			g.invite("a", invite{}, nil)
			time.Sleep(10 * time.Second) // the process becomes idle
			g.want("a", guestCount{1, false})

			g.use(50)
			g.want("a", guestCount{1, true})

			g.use(60)
			g.invite("a", invite{}, nil)
			g.want("a", guestCount{2, true})
			g.invite("a", invite{}, nil)
			g.want("a", guestCount{3, false}) // a busy process is not packed
		})
	}
}

func TestGovernorDelaysAndThenRefuses(t *testing.T) {
	t.Parallel()
	runGoverned(t, guestKind(), func(g governed) {
		g.invite("a", invite{Again: 2 * time.Second}, nil)
		g.invite("junk", invite{}, nil)
		g.use(95)
		g.invite("a", invite{}, segue.ErrMemoryLimit)
		g.awaitHealth(admin.Degraded, "low on memory")

		if _, err := g.n.Admin().DeleteProcesses(g.ctx, admin.DeleteRequest{Kind: "guests", Prefix: "junk"}); err != nil {
			g.tb.Errorf("deletion = %v, want it served from the reserve", err)
		}

		time.AfterFunc(500*time.Millisecond, func() { g.mib.Store(94) })
		g.invite("a", invite{}, nil)
		g.want("a", guestCount{3, true})
	})
}

func TestGovernorPushesBackOnProducers(t *testing.T) {
	t.Parallel()
	runGoverned(t, guestKind(), func(g governed) {
		g.use(75)
		g.invite("a", invite{Cards: 20, Again: time.Second}, nil)
		g.invite("b", invite{}, nil)
		g.mib.Store(95) // the timer is refused too
		time.Sleep(2 * time.Second)
		g.mib.Store(80)
		g.want("a", guestCount{1, true})
		g.invite("a", invite{}, segue.ErrMemoryLimit)
		g.invite("b", invite{}, nil)

		time.Sleep(25 * time.Second)
		g.invite("a", invite{}, nil)
		g.want("a", guestCount{3, true})
		g.want("slow", guestCount{20, true})
	})
}

func TestGovernorShrinksMailboxes(t *testing.T) {
	t.Parallel()
	runGoverned(t, guestKind(), func(g governed) {
		g.invite("a", invite{}, nil)
		g.use(90)

		for range 5 {
			go node.Call[struct{}](g.ctx, g.n.Node, "guests/a", invite{Takes: 100 * time.Millisecond})

			synctest.Wait()
		}

		g.invite("a", invite{}, segue.ErrMailboxFull)
		time.Sleep(time.Second)
		g.want("a", guestCount{6, true})
	})
}

func TestGovernorKeepsArrivalsPacked(t *testing.T) {
	t.Parallel()
	runGoverned(t, guestKind(), func(g governed) {
		const lists = 100 // enough processes for the handoff to use blocks

		for i := range lists {
			g.invite(fmt.Sprint(i), invite{}, nil)
		}

		var decoded atomic.Int32

		cfg := releaseWith("1.0.1", guestKind(schema.Validate(func(guestList) error {
			decoded.Add(1)

			return nil
		})))
		limitedTo100MiB(&cfg).Store(20)

		old := g.n
		g.n = g.Start(cfg)
		g.MustStop(old)
		decoded.Store(0)

		for i := range lists {
			g.want(fmt.Sprint(i), guestCount{1, true})
		}

		if got := decoded.Load(); got != lists {
			g.tb.Errorf("%d states were still packed, want %d", got, lists)
		}
	})
}

func TestGovernorAcceptsShardsAsLastResort(t *testing.T) {
	t.Parallel()
	runGoverned(t, counterKind(), func(g governed) {
		cfg := releaseWith("1.0.1", counterKind())
		fillsAfter(2, 80, &cfg)

		next := g.Start(cfg)
		g.incrementAll(g.n, 1)
		g.MustStop(g.n)
		g.incrementAll(next, 2)
		g.awaitPage(next, "/metrics", http.StatusOK, "segue_memory_low 1")
	})
}

func TestGovernorShedsShards(t *testing.T) {
	t.Parallel()
	runGoverned(t, counterKind(), func(g governed) {
		g.Start(releaseWith("1.0.0", counterKind()))
		g.incrementAll(g.n, 1)
		time.Sleep(70 * time.Second)

		for _, step := range []struct {
			mib    uint64
			shards int
		}{{74, 4}, {80, 2}, {65, 2}, {55, 2}, {40, 4}} {
			g.mib.Store(step.mib)
			time.Sleep(20 * time.Second)

			owners, err := g.n.Admin().Owners(g.tb.Context(), admin.OwnerFilter{})
			owners = slices.DeleteFunc(owners, func(o admin.Owner) bool { return o.Owner != g.n.Name().String() })

			if err != nil || len(owners) != step.shards {
				g.tb.Errorf("at %d%%, the node has %d shards, %v; want %d", step.mib, len(owners), err, step.shards)
			}
		}

		g.incrementAll(g.n, 2)
	})
}

func TestGovernorPlanWarnsOfNoSpareNode(t *testing.T) {
	t.Parallel()
	runGoverned(t, counterKind(), func(g governed) {
		cfg := releaseWith("1.0.1", counterKind())
		limitedTo100MiB(&cfg).Store(15)
		g.Start(cfg)
		g.Start(cfg)

		for mib, warns := range map[uint64]bool{59: false, 61: true} {
			g.use(mib)

			plan, err := g.n.Admin().Plan(g.ctx, admin.PlanRequest{To: "1.0.1"})
			if err != nil || strings.Contains(fmt.Sprint(plan.Warnings), "may not absorb the loss") != warns {
				g.tb.Errorf("with %d MiB of state, the warnings are %q, %v", mib, plan.Warnings, err)
			}
		}
	})
}

func TestGovernorServesScalarStatesAfterAMove(t *testing.T) {
	t.Parallel()
	runGoverned(t, counterKind(), func(g governed) {
		g.incrementAll(g.n, 1)

		cfg := releaseWith("1.0.1", counterKind())
		g.mib = limitedTo100MiB(&cfg)
		next := g.Start(cfg)

		g.MustStop(g.n)
		g.use(92)
		g.incrementAll(next, 2)
	})
}

func TestGovernorExpiresRestoredProcesses(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		cfg := node.Config{
			Name: "only", Expect: 1, Shards: 4, DataDir: t.TempDir(), Checkpoint: true,
			Kinds: []node.Kind{walletKind(node.ExpireIdle(time.Minute))},
		}
		used := limitedTo100MiB(&cfg)
		c := newNodes(t, cfg)

		mustCall[struct{}](t, c.Node(0), "wallet/a", paid{Cents: 1})
		used.Store(96)
		c.restart(cfg)
		c.Advance(2 * time.Minute)

		if _, err := node.Call[counted](t.Context(), c.Node(0).Node, "wallet/a", count{}); !errors.Is(err, segue.ErrNotFound) {
			t.Errorf("query of an idle process = %v, want it expired", err)
		}
	})
}

func TestGovernorServesRestoredStatesThatStayDecoded(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		type linked struct{ List *guestList }

		kind := node.NewKind(schema.MustDefine[linked]("guests", 1), node.ExpireIdle(time.Minute),
			node.Query("count", func(*node.Turn, *linked, struct{}) (int, error) { return 0, nil }),
			node.On("invite", func(_ *node.Turn, s *linked, _ invite) (struct{}, error) {
				s.List = &guestList{Names: make([]string, 100)}

				return struct{}{}, nil
			}))
		cfg := node.Config{Name: "only", Expect: 1, Shards: 4, DataDir: t.TempDir(), Checkpoint: true, Kinds: []node.Kind{kind}}
		g := governed{nodes: newNodes(t), mib: limitedTo100MiB(&cfg)}
		restartAt := func(mib uint64) {
			g.MustStop(g.n)
			g.mib.Store(mib)
			g.n = g.Start(cfg)
		}

		g.n = g.Start(cfg)
		g.invite("a", invite{}, nil)
		restartAt(93)
		g.invite("a", invite{}, nil)
		restartAt(96)
		time.Sleep(2 * time.Minute)

		if _, err := node.Ask[int](t.Context(), g.n.Node, "guests/a", "count", nil); !errors.Is(err, segue.ErrNotFound) {
			t.Errorf("query of an idle process = %v, want it expired", err)
		}
	})
}

// A node creates processes up to 85% of its limit, so it must accept their mirrors beyond 75%.
func TestGovernorAcceptsMissingMirrorsAsLastResort(t *testing.T) {
	t.Parallel()

	kind := walletKind(node.Mirrors(1))

	runGoverned(t, kind, func(g governed) {
		cfg := releaseWith("1.0.0", kind)
		mib := limitedTo100MiB(&cfg)
		mib.Store(91)
		g.Start(cfg)

		for i := range 50 {
			if _, err := node.Call[struct{}](g.ctx, g.n.Node, fmt.Sprint("wallet/", i), paid{Cents: 1}); err != nil {
				g.tb.Fatal(err)
			}
		}

		for _, step := range []struct {
			mib      uint64
			mirrored bool
		}{{91, false}, {86, true}} {
			mib.Store(step.mib)
			time.Sleep(time.Minute)

			owners, err := g.n.Admin().Owners(g.tb.Context(), admin.OwnerFilter{})
			if err != nil || slices.ContainsFunc(owners, func(o admin.Owner) bool { return (o.Mirror != "") != step.mirrored }) {
				g.tb.Errorf("at %d%%, owners = %+v, %v; want mirrored = %t", step.mib, owners, err, step.mirrored)
			}
		}
	})
}
