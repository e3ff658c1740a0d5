//go:build scenarios

package service_test

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/internal/testkit/testcluster"
	"github.com/segue-cluster/segue/node"
	"github.com/segue-cluster/segue/seguetest"
)

type (
	tabV1 struct {
		Cents int64
		Memo  string
		Seen  map[string]bool
	}
	tabV2 struct {
		Total string
		Seen  map[string]bool
	}
	charge  struct{ Cents int64 }
	balance struct {
		Cents int64
		Memo  string
	}
)

// tabs is the number of processes: about 30 in each shard.
const tabs = 240

func tabRelease1() node.Config {
	return node.Config{Release: "1.0.0", Kinds: []node.Kind{node.NewKind(schema.MustDefine[tabV1]("tab", 1),
		node.Init(func(key string) tabV1 { return tabV1{Memo: "of " + key, Seen: map[string]bool{key: true}} }),
		node.On("charge", func(_ *node.Turn, s *tabV1, m charge) (balance, error) {
			s.Cents += m.Cents

			return balance{s.Cents, s.Memo}, nil
		}),
		node.On("later", func(t *node.Turn, _ *tabV1, _ none) (none, error) {
			return none{}, t.After("t", 20*time.Second, charge{1000})
		}),
		node.Query("get", func(_ *node.Turn, s *tabV1, _ none) (balance, error) { return balance{s.Cents, s.Memo}, nil }))}}
}

// tabRelease2 drops the memo, and passes each total through check on its way up.
func tabRelease2(check func(cents int64) error, options ...node.KindOption) node.Config {
	cents := func(s string) (int64, error) { return strconv.ParseInt(s, 10, 64) }
	text := func(cents int64) (string, error) { return strconv.FormatInt(cents, 10), check(cents) }
	state := schema.MustDefine[tabV2]("tab", 2, schema.Was[tabV1](1), schema.Lens(1, "Totals are text.",
		schema.Rename("Cents", "Total"), schema.Convert("Total", text, cents), schema.Drop("Memo", "")))

	return node.Config{Release: "2.0.0", Kinds: []node.Kind{node.NewKind(state, append(options,
		node.On("charge", func(_ *node.Turn, s *tabV2, m charge) (balance, error) {
			n, err := cents(s.Total)
			s.Total = strconv.FormatInt(n+m.Cents, 10)

			return balance{Cents: n + m.Cents}, err
		}),
		node.On("later", func(*node.Turn, *tabV2, none) (none, error) { return none{}, nil }),
		node.Query("get", func(_ *node.Turn, s *tabV2, _ none) (balance, error) {
			n, err := cents(s.Total)

			return balance{Cents: n}, err
		}))...)}}
}

func anyTotal(int64) error { return nil }

func tab(i int) string { return "tab/" + strconv.Itoa(i) }

// chargeTabs adds i to tab i, once for each ID.
func chargeTabs(t *testing.T, n *seguetest.Node, id string) {
	t.Helper()

	for i := range tabs {
		_, err := node.CallOnce[balance](t.Context(), n.Node, id, tab(i), charge{int64(i)})
		must(t, err)
	}
}

// expectTabs requires that tab i has been charged so many times, and returns the last one.
func expectTabs(t *testing.T, n *seguetest.Node, times int) (last balance) {
	t.Helper()

	for i := range tabs {
		got, err := node.Ask[balance](t.Context(), n.Node, tab(i), "get", none{})
		last = got
		if err != nil || got.Cents != int64(times*i) {
			t.Fatalf("%s = %+v, %v; want %d", tab(i), got, err, times*i)
		}
	}

	return last
}

// frameCounts counts the frames that a node receives, by kind.
type frameCounts [handoff.FrameTaken + 1]atomic.Int32

func (c *frameCounts) of(cfg node.Config) node.Config {
	cfg.Trace.Came = func(_ segue.ShardID, kind handoff.FrameKind) { c[kind].Add(1) }

	return cfg
}

func TestIdleProcessesMoveInBlocks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var frames frameCounts

		c := testcluster.Volatile(seguetest.New(t))
		old, next := c.Start(tabRelease1()), c.Start(frames.of(tabRelease2(anyTotal)))
		chargeTabs(t, old, "first")

		if moved := c.Rollout("2.0.0").Ledger.Moved; moved != tabs {
			t.Errorf("the ledger counts %d processes, want %d", moved, tabs)
		}

		if blocks, flips := frames[handoff.FrameBlock].Load(), frames[handoff.FrameFlip].Load(); blocks == 0 || flips > tabs/10 {
			t.Errorf("%d blocks and %d single processes arrived, want nearly all in blocks", blocks, flips)
		}

		listed := 0

		for _, err := range next.Admin().Keys(t.Context(), "tab", "") {
			must(t, err)

			listed++
		}

		if listed != tabs {
			t.Errorf("%d keys are listed before their first use, want %d", listed, tabs)
		}

		chargeTabs(t, next, "first") // the reply tables came along
		expectTabs(t, next, 1)
	})
}

// The memo survives as residue, whether a process was unpacked at the target or not.
func TestPackedProcessesMoveBack(t *testing.T) {
	for name, bake := range map[string]time.Duration{"in a bake": time.Hour, "after the rollout": 0} {
		for _, times := range []int{1, 2} {
			t.Run(fmt.Sprint(name, " ", times), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					c := testcluster.Volatile(seguetest.New(t))
					old, next := c.Start(tabRelease1()), c.Start(tabRelease2(anyTotal))
					chargeTabs(t, old, "1")

					ro, err := c.Admin().StartRollout(t.Context(), admin.StartRequest{To: "2.0.0", BakeMS: bake.Milliseconds()})
					must(t, err)
					c.WaitRollout(ro.Revision)
					chargeTabs(t, next, strconv.Itoa(times))

					if l := c.Undo().Ledger; l.Moved != tabs || l.AbortedSessions > 0 {
						t.Errorf("the undo moved %d processes and aborted %d sessions, want %d and 0", l.Moved, l.AbortedSessions, tabs)
					}

					if last, want := expectTabs(t, old, times), fmt.Sprint("of ", tabs-1); last.Memo != want {
						t.Errorf("the memo is %q, want %q", last.Memo, want)
					}
				})
			})
		}
	}
}

func TestPackedProcessesAreCheckpointed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cfg := tabRelease2(anyTotal)
		cfg.Name = "next"
		cfg.DataDir = t.TempDir()
		cfg.Checkpoint = true

		c := testcluster.Volatile(seguetest.New(t))
		old, next := c.Start(tabRelease1()), c.Start(cfg)
		chargeTabs(t, old, "first")
		c.Rollout("2.0.0")
		must(t, c.Stop(old))
		c.Advance(time.Minute) // a sweep, and reports to the leader
		must(t, c.Stop(next))

		expectTabs(t, c.Start(cfg), 1)
	})
}

// A packed process is reported if its owner dies, and does not start empty.
func TestLossOfPackedProcessesIsReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := testcluster.Volatile(seguetest.New(t))
		old := c.Start(tabRelease1())
		c.Start(tabRelease1())
		c.Start(tabRelease1())

		next := c.Start(tabRelease2(anyTotal))
		chargeTabs(t, old, "first")
		c.Rollout("2.0.0")
		c.Advance(30 * time.Second)
		c.Kill(next)
		c.Start(tabRelease2(anyTotal))
		c.Eventually(func() error {
			losses, err := c.Admin().Losses(t.Context())
			if err == nil && len(losses) != 8 {
				err = fmt.Errorf("%d shards are reported as lost, want all 8", len(losses))
			}

			return err
		})
	})
}

func TestRejectedMemberIsQuarantinedAlone(t *testing.T) {
	for name, fail := range map[string]func() error{
		"error": func() error { return errors.New("no") },
		"panic": func() error { panic("no") },
		"exit":  func() error { runtime.Goexit(); return nil },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var failing atomic.Bool

				c := testcluster.Volatile(seguetest.New(t))
				cfg := tabRelease2(func(cents int64) error {
					if cents == 150 && failing.Load() {
						return fail()
					}

					return nil
				})
				cfg.Trace.Role = func(segue.ShardID, handoff.Role, handoff.Role) { failing.Store(true) } // after the rehearsal

				old, next := c.Start(tabRelease1()), c.Start(cfg)
				chargeTabs(t, old, "first")

				ro, err := c.Admin().StartRollout(t.Context(), admin.StartRequest{To: "2.0.0"})
				must(t, err)

				if l := c.WaitRollout(ro.Revision).Ledger; l.Moved != tabs-1 || len(l.QuarantinedProcesses) != 1 || l.QuarantinedProcesses[0].Process != tab(150) {
					t.Errorf("%d processes moved and %+v stayed, want all but %s", l.Moved, l.QuarantinedProcesses, tab(150))
				}

				expectTabs(t, next, 1)
			})
		})
	}
}

// Timers, and activation hooks of either release, work without a call after the move.
func TestOnlyDormantProcessesStayPacked(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var activations atomic.Int32

		c := testcluster.Volatile(seguetest.New(t))
		old := c.Start(tabRelease1())
		chargeTabs(t, old, "first")

		_, err := node.Ask[none](t.Context(), old.Node, tab(150), "later", none{})
		must(t, err)

		c.Start(tabRelease2(anyTotal))
		c.Rollout("2.0.0")

		cfg := tabRelease2(anyTotal, node.OnActivate(func(context.Context, string, *tabV2) (func(node.Reason), error) {
			activations.Add(1)

			return func(node.Reason) {}, nil
		}))
		cfg.Release = "2.1.0"
		last := c.Start(cfg)
		c.Rollout("2.1.0")
		c.Advance(time.Second)

		if n := activations.Load(); n != tabs {
			t.Errorf("%d processes were activated, want %d", n, tabs)
		}

		c.Advance(20 * time.Second)

		if got, err := node.Ask[balance](t.Context(), last.Node, tab(150), "get", none{}); err != nil || got.Cents != 1150 {
			t.Errorf("%s = %+v, %v; want its timer to have charged 1000", tab(150), got, err)
		}
	})
}

// Processes serve while the target checks their block, and no write is lost at any step.
func TestWritesDuringABlock(t *testing.T) {
	for _, step := range []handoff.FrameKind{handoff.FrameBlock, handoff.FrameChecked, handoff.FrameTake, handoff.FrameTaken} {
		for _, kill := range []bool{false, true} {
			t.Run(fmt.Sprint(step, " kill ", kill), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) { writeAtStep(t, step, kill) })
			})
		}
	}
}

func writeAtStep(t *testing.T, step handoff.FrameKind, kill bool) {
	t.Helper()

	var once sync.Once

	reached, resume := make(chan struct{}), make(chan struct{})
	from, to := tabRelease1(), tabRelease2(anyTotal)
	from.Voters = 1
	from.Trace.Came = func(_ segue.ShardID, kind handoff.FrameKind) {
		if kind == step {
			once.Do(func() { close(reached) })
			<-resume
		}
	}
	to.Trace.Came, to.Voters = from.Trace.Came, 1

	c := testcluster.Volatile(seguetest.New(t))
	old, next := c.Start(from), c.Start(to)
	chargeTabs(t, old, "first")

	ro, err := c.Admin().StartRollout(t.Context(), admin.StartRequest{To: "2.0.0", BakeMS: time.Hour.Milliseconds()})
	must(t, err)
	<-reached

	var writers sync.WaitGroup

	for i := range tabs {
		writers.Go(func() {
			if _, err := node.CallOnce[balance](t.Context(), old.Node, "second", tab(i), charge{int64(i)}); err != nil {
				t.Errorf("charge %s: %v", tab(i), err)
			}
		})
	}

	c.Advance(10 * time.Millisecond)
	close(resume)

	if kill {
		c.Kill(next)
	} else if l := c.WaitRollout(ro.Revision).Ledger; l.Moved != tabs || l.AbortedSessions > 0 {
		t.Errorf("%d processes moved and %d sessions were aborted, want %d and 0", l.Moved, l.AbortedSessions, tabs)
	}

	writers.Wait()
	expectTabs(t, old, 2)
}
