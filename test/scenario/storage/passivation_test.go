//go:build scenarios || e2e || postgres

package storage_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/handoff/section"
	"github.com/segue-cluster/segue/node"
	"github.com/segue-cluster/segue/store"
	"github.com/segue-cluster/segue/store/memstore"
)

func TestIdleProcessesLeaveAndReturn(t *testing.T) {
	inBoth(t, func(w *world) {
		a := w.start("a", "1.0.0")
		w.depositAll(a, "first", 1)
		w.awaitPassive(a, jars)

		listed := 0

		for _, err := range w.Admin().Keys(w.Context(), "jar", "") {
			w.check(err)

			listed++
		}

		if reads := w.metric(a, "segue_passive_reads_total"); listed != jars || reads != 0 {
			w.Errorf("listed %d processes with %d reads, want %d with none", listed, reads, jars)
		}

		w.depositAll(a, "first", 1) // the request IDs left memory too
		w.depositAll(a, "second", 2)
		w.awaitPassive(a, jars)

		w.Kill(a)
		w.disk("a").Crash()

		a = w.start("a", "1.0.0")
		w.awaitPassive(a, jars)

		if left := w.metric(a, "segue_passivations_total"); left != 0 {
			w.Errorf("the restart brought %d processes into memory", left)
		}

		w.depositAll(a, "second", 2)
		w.depositAll(a, "third", 3)
	})
}

func TestTimersOfPassiveProcessesAreOnTime(t *testing.T) {
	in(t, false, func(w *world) {
		a := w.start("a", "1.0.0")
		w.depositAll(a, "first", 1)

		_, err := node.Call[contents](w.Context(), a.Node, jar(0), remind{After: 15 * time.Second, Every: 10 * time.Second})
		w.check(err)

		set := time.Now()

		w.awaitPassive(a, jars)
		_, err = w.get(a, 0) // a return in between must not shift them
		w.check(err)

		for _, at := range []time.Duration{9 * time.Second, 14 * time.Second, 19 * time.Second, 24 * time.Second} {
			w.Advance(time.Until(set.Add(at)))

			if got := w.metric(a, "segue_passive_processes"); got != jars {
				w.Errorf("%d passive processes after %v, want %d", got, at, jars)
			}
		}

		got, err := w.get(a, 0)
		for i, ms := range got.Rang {
			got.Rang[i] = time.UnixMilli(ms).Sub(set).Round(100 * time.Millisecond).Milliseconds()
		}

		if want := []int64{10_000, 15_000, 20_000}; err != nil || !slices.Equal(got.Rang, want) {
			w.Errorf("timers fired after %v ms, %v, want %v", got.Rang, err, want)
		}
	})
}

func TestMemoryPressure(t *testing.T) {
	in(t, false, func(w *world) {
		var used atomic.Uint64

		w.tune = func(cfg *node.Config) {
			cfg.PassivateAfter, cfg.Memory = 0, func() (uint64, uint64) { return used.Load(), 1000 }
		}
		a := w.start("a", "1.0.0")
		w.depositAll(a, "first", 1)
		w.Advance(10 * time.Second)
		w.awaitPassive(a, 0)

		const recent = 5

		for i := range recent {
			_, err := w.get(a, i)
			w.check(err)
		}

		w.Advance(time.Second)
		used.Store(550)
		w.awaitPassive(a, jars-recent)
		used.Store(650)
		w.awaitPassive(a, jars)
		w.depositAll(a, "second", 2)
	})
}

// A move reads shards into memory even while the store takes no writes, so they must be able to leave.
func TestMemoryPressureWithAFullDisk(t *testing.T) {
	in(t, false, func(w *world) {
		var used atomic.Uint64

		w.tune = func(cfg *node.Config) {
			cfg.PassivateAfter, cfg.Memory = 0, func() (uint64, uint64) { return used.Load(), 1000 }
		}
		a := w.start("a", "1.0.0")
		w.depositAll(a, "first", 1)
		w.disk("a").Inject(memstore.Faults{Write: store.ErrFull})

		if _, err := node.CallOnce[contents](w.Context(), a.Node, "second", jar(0), jarDeposit{N: 1}); !errors.Is(err, segue.ErrStorage) {
			w.Fatalf("deposit = %v, want %v", err, segue.ErrStorage)
		}

		used.Store(550)
		w.Advance(10 * time.Second)
		w.awaitPassive(a, 0)
		used.Store(650)
		w.awaitPassive(a, jars-1) // one has a write that is not stored
		w.disk("a").Inject(memstore.Faults{})
		w.awaitPassive(a, jars)
		w.depositAll(a, "second", 2)
	})
}

func TestProcessesThatStayInMemory(t *testing.T) {
	hook := node.OnActivate(func(context.Context, string, *jarV1) (func(node.Reason), error) { return func(node.Reason) {}, nil })

	in(t, false, func(w *world) {
		type note struct{ Text string }

		cfg := w.config("a", "1.0.0", hook)
		cfg.Kinds = append(cfg.Kinds, node.NewKind(schema.MustDefine[note]("note", 1), node.Durable(node.DurabilityOff),
			node.On("set", func(_ *node.Turn, s *note, m note) (note, error) { *s = m; return m, nil })))

		a := w.Start(cfg)
		w.depositAll(a, "first", 1)

		_, err := node.Call[note](w.Context(), a.Node, "note/volatile", note{"text"})
		w.check(err)
		w.Advance(5 * idle)
		w.awaitPassive(a, 0)
	})
}

func TestSectionedState(t *testing.T) {
	type (
		shelf struct{ Books section.Map[int, string] }
		book  struct{ ID int }
	)

	in(t, false, func(w *world) {
		w.tune = func(cfg *node.Config) {
			cfg.Kinds = []node.Kind{node.NewKind(schema.MustDefine[shelf]("shelf", 1), node.On("add", func(_ *node.Turn, s *shelf, m book) (int, error) {
				s.Books.Set(m.ID, "title")

				return s.Books.Len(), nil
			}))}
		}
		n, added := w.start("a", "1.0.0"), 0

		for round := range 4 {
			for range 20 {
				added++

				if got, err := node.Call[int](w.Context(), n.Node, "shelf/x", book{added}); err != nil || got != added {
					w.Fatalf("books = %d, %v, want %d", got, err, added)
				}
			}

			w.awaitPassive(n, 1)
			if round == 1 {
				n = w.start("b", "1.1.0")
				w.Rollout("1.1.0")
			}
		}
	})
}

func TestRehearsalBakeAndUndo(t *testing.T) {
	inBoth(t, func(w *world) {
		a := w.start("a", "1.0.0")
		w.depositAll(a, "first", 1)

		b := w.start("b", "2.0.0")
		w.awaitPassive(a, jars)

		if r, err := w.Admin().Rehearse(w.Context(), admin.RehearsalRequest{To: "2.0.0"}, nil); err != nil || r.Rehearsed != jars || len(r.Failures) > 0 {
			w.Fatalf("rehearsal = %+v, %v, want %d passed", r, err, jars)
		}

		w.awaitPassive(a, jars)
		w.bake("2.0.0")

		mirrored := jars
		if w.shared {
			mirrored = 0
		}

		for i, id := range []string{"second", "third"} {
			w.awaitPassive(a, mirrored)
			w.awaitPassive(b, jars)
			w.depositAll(b, id, int64(i+2))
		}

		w.awaitPassive(a, mirrored)
		w.awaitPassive(b, jars)

		if back := w.Undo(); back.Ledger.Moved != jars {
			w.Errorf("undo = %+v, want %d moved processes", back, jars)
		}

		w.Kill(b)

		for i, id := range []string{"first", "second", "third", "fourth"} {
			w.depositAll(a, id, int64(i+1))
		}
	})
}

func TestPassiveMirrorTakesOver(t *testing.T) {
	in(t, false, func(w *world) {
		a := w.start("a", "1.0.0")
		w.depositAll(a, "first", 1)

		b := w.start("b", "2.0.0")
		w.bake("2.0.0")
		w.awaitPassive(a, jars)

		// The mirror takes these updates without being able to read the request IDs that it has.
		w.disk("a").Inject(memstore.Faults{Read: store.ErrUnavailable})
		w.depositAll(b, "second", 2)
		w.disk("a").Inject(memstore.Faults{})
		w.Kill(b)

		for i, id := range []string{"first", "second", "third"} {
			w.depositAll(a, id, int64(i+1))
		}
	})
}

func TestPassiveProcessesGetAMirror(t *testing.T) {
	in(t, false, func(w *world) {
		a := w.Start(w.config("a", "1.0.0", node.Mirrors(1)))
		w.depositAll(a, "first", 1)
		w.awaitPassive(a, jars)

		b := w.Start(w.config("b", "1.0.0", node.Mirrors(1)))
		w.awaitPassive(b, jars)
		w.awaitPassive(a, jars)
		w.Kill(b)
		w.depositAll(a, "first", 1)
		w.depositAll(a, "second", 2)
	})
}

// Writers keep a few jars busy and touch the others rarely, while shards move back and forth.
func TestWritesDuringMoves(t *testing.T) {
	inBoth(t, func(w *world) {
		w.tune = func(cfg *node.Config) {
			cfg.Durability, cfg.PassivateAfter = node.DurabilityAsync, 200*time.Millisecond
		}
		a := w.start("a", "1.0.0")
		w.depositAll(a, "first", 1)
		w.start("b", "2.0.0")

		var (
			writers sync.WaitGroup
			stop    atomic.Bool
		)

		for i := range jars {
			writers.Go(func() {
				for want := int64(2); !stop.Load(); want++ {
					time.Sleep(time.Duration(i+1) * 53 * time.Millisecond)

					if got, err := node.Call[contents](w.Context(), a.Node, jar(i), jarDeposit{N: 1}); err != nil || got.Sum != want {
						w.Errorf("deposit into %s = %d, %v, want %d", jar(i), got.Sum, err, want)

						return
					}
				}
			})
		}

		defer writers.Wait()
		defer stop.Store(true)

		for range 3 {
			w.bake("2.0.0")
			w.Advance(2 * time.Second)
			w.Undo()
			w.Advance(2 * time.Second)
		}

		if reads := w.metric(a, "segue_passive_reads_total"); reads < jars {
			w.Errorf("only %d reads of passive processes", reads)
		}
	})
}

func TestUnreadableStore(t *testing.T) {
	in(t, false, func(w *world) {
		a := w.start("a", "1.0.0")
		w.depositAll(a, "first", 1)

		_, err := node.Call[contents](w.Context(), a.Node, jar(0), remind{After: 5 * time.Second, Every: time.Hour})
		w.check(err)
		w.awaitPassive(a, jars)
		w.disk("a").Inject(memstore.Faults{Read: store.ErrUnavailable})

		if got, err := node.Call[contents](w.Context(), a.Node, jar(1), jarDeposit{N: 1}); !errors.Is(err, segue.ErrStorage) {
			w.Errorf("deposit = %+v, %v, want %v", got, err, segue.ErrStorage)
		}

		w.Advance(5 * time.Second)
		w.disk("a").Inject(memstore.Faults{})
		w.Advance(35 * time.Second) // until the next sweep

		asked := time.Now()
		if got, err := w.get(a, 0); err != nil || len(got.Rang) != 1 || got.Rang[0] >= asked.UnixMilli() {
			w.Errorf("get = %+v, %v, want a timer that has fired by itself", got, err)
		}

		w.depositAll(a, "second", 2)
	})
}

// Each damaged process is found at its own first use, and so makes its own report about the shard.
func TestFurtherLossesOfAShardAreRecorded(t *testing.T) {
	in(t, true, func(w *world) {
		a := w.start("a", "1.0.0")
		w.depositAll(a, "first", 1)
		w.awaitPassive(a, jars)

		var callers sync.WaitGroup

		for i := range jars {
			addr, _ := segue.ParseAddress(jar(i))
			if !w.disk("a").Damage(segue.ShardOf(addr, jarShards), []byte("p"+jar(i)+"\x00")) {
				w.Fatal("no record to damage")
			}

			callers.Go(func() {
				if got, err := w.get(a, i); !errors.Is(err, segue.ErrProcessLost) {
					w.Errorf("get = %+v, %v, want %v", got, err, segue.ErrProcessLost)
				}
			})
		}

		callers.Wait()
		w.Advance(5 * time.Second)

		losses, err := w.Admin().Losses(w.Context())
		w.check(err)

		names := map[string]bool{}

		for _, l := range losses {
			names[strings.Join(l.Processes, " ")] = true

			if l.Count != 1 || l.Node != losses[0].Node || l.Incarnation != losses[0].Incarnation {
				w.Errorf("loss %+v, want one process of the same node as in %+v", l, losses[0])
			}
		}

		if len(losses) != jars || len(names) != jars {
			w.Errorf("%d losses name %d processes, want %d", len(losses), len(names), jars)
		}

		w.Kill(a) // a stop would report the losses as its error
	})
}

func TestDamagedRecordIsLostAlone(t *testing.T) {
	in(t, false, func(w *world) {
		a := w.start("a", "1.0.0")
		w.depositAll(a, "first", 1)
		w.awaitPassive(a, jars)

		addr, _ := segue.ParseAddress(jar(0))
		if !w.disk("a").Damage(segue.ShardOf(addr, jarShards), []byte("p"+jar(0)+"\x00")) {
			w.Fatal("no record to damage")
		}

		b := w.start("b", "1.0.0")
		if err := w.Stop(a); !errors.Is(err, segue.ErrProcessLost) {
			w.Errorf("Stop = %v, want %v", err, segue.ErrProcessLost)
		}

		if got, err := node.Call[contents](w.Context(), b.Node, jar(0), jarDeposit{N: 1}); !errors.Is(err, segue.ErrProcessLost) {
			w.Errorf("deposit = %+v, %v, want %v", got, err, segue.ErrProcessLost)
		}

		for i := 1; i < jars; i++ {
			if got, err := w.get(b, i); err != nil || got.Sum != 1 {
				w.Errorf("%s = %+v, %v, want 1", jar(i), got, err)
			}
		}

		if losses, err := w.Admin().Losses(w.Context()); err != nil || !strings.Contains(fmt.Sprint(losses), jar(0)) {
			w.Errorf("losses = %+v, %v, want %s", losses, err, jar(0))
		}
	})
}

func TestPlanRefusesAStoredVersion(t *testing.T) {
	in(t, false, func(w *world) {
		a := w.start("a", "1.0.0")
		w.depositAll(a, "first", 1)

		b := w.start("b", "2.0.0")
		w.Rollout("2.0.0")
		w.check(w.Stop(a))

		c := w.Launch(w.config("c", "3.0.0"))
		plan := func(want string) {
			w.Helper()
			w.Eventually(func() error {
				p, err := w.Admin().Plan(w.Context(), admin.PlanRequest{To: "3.0.0"})
				if refusals := strings.Join(p.Refusals, "\n"); err != nil || p.Ready != (want == "") || !strings.Contains(refusals, want) {
					return fmt.Errorf("plan: ready %t, refusals %q, %w; want %q", p.Ready, refusals, err, want)
				}

				return nil
			})
		}

		plan(fmt.Sprintf("still stored (processes: %d", jars))

		if _, err := w.Admin().StartRollout(w.Context(), admin.StartRequest{To: "3.0.0"}); !errors.Is(err, segue.ErrRefused) {
			w.Errorf("rollout = %v, want %v", err, segue.ErrRefused)
		}

		w.depositAll(b, "second", 2)
		plan("")
		w.WaitReady(c)
		w.Rollout("3.0.0")
		w.depositAll(c, "third", 3)
	})
}
