//go:build scenarios || e2e || postgres

package storage_test

import (
	"fmt"
	"path/filepath"
	"testing"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/store/diskstore"
	"github.com/segue-cluster/segue/node"
	"github.com/segue-cluster/segue/seguetest"
	"github.com/segue-cluster/segue/store"
	"github.com/segue-cluster/segue/store/memstore"
)

func (w *world) damage(name string, i int) {
	w.Helper()

	addr, _ := segue.ParseAddress(jar(i))
	if !w.disk(name).Damage(segue.ShardOf(addr, jarShards), []byte("p"+jar(i)+"\x00")) {
		w.Fatal("no record to damage")
	}
}

func (w *world) damageAll(name string) {
	w.Helper()

	for i := range jars {
		w.damage(name, i)
	}
}

// startPair starts two nodes, which mirror each other, and makes a deposit.
func (w *world) startPair() (a, b *seguetest.Node) {
	a = w.Start(w.config("a", "1.0.0", node.Mirrors(1)))
	b = w.Start(w.config("b", "1.0.0", node.Mirrors(1)))
	w.depositAll(a, "first", 1)
	w.Advance(20 * time.Second)

	return a, b
}

func (w *world) repairs(n *seguetest.Node, source string) int {
	w.Helper()

	return w.metric(n, fmt.Sprintf("segue_store_repairs_total{source=%q}", source))
}

// wantFirstDeposit requires the state and the request ID of the first deposit, and no loss.
func (w *world) wantFirstDeposit(n *seguetest.Node) {
	w.Helper()
	w.depositAll(n, "first", 1)
	w.wantNoLoss()
}

func (w *world) wantNoLoss() {
	w.Helper()

	if losses, err := w.Admin().Losses(w.Context()); err != nil || len(losses) > 0 {
		w.Errorf("losses = %+v, %v, want none", losses, err)
	}
}

func TestFetchRepairsFromTheOtherCopy(t *testing.T) {
	inBoth(t, func(w *world) {
		a, b := w.startPair()
		w.damageAll("a")
		w.wantFirstDeposit(a)
		w.depositAll(a, "second", 2)
		w.Advance(5 * time.Second)

		if got := w.repairs(a, "peer") + w.repairs(b, "peer"); got != jars {
			w.Errorf("%d repairs, want %d", got, jars)
		}

		w.Kill(b)
		w.Advance(time.Second)
	})
}

func TestFetchRepairsFromAMirrorThatIsBehind(t *testing.T) {
	in(t, false, func(w *world) {
		a, b := w.Start(w.config("a", "1.0.0", node.Mirrors(1))), w.Start(w.config("b", "1.1.0", node.Mirrors(1)))
		w.depositAll(a, "first", 1)
		w.awaitPassive(b, jars)
		w.awaitPassive(a, jars)

		w.disk("b").Inject(memstore.Faults{Write: store.ErrFull})

		for i := 1; i < jars; i++ {
			_, err := node.Call[contents](w.Context(), a.Node, jar(i), jarDeposit{})
			w.check(err)
		}

		if status, err := w.Admin().Status(w.Context()); err != nil || status.Shards.Mirrored > 0 {
			w.Fatalf("status = %+v, %v, want no mirror", status, err)
		}

		w.damage("a", 0)
		w.wantFirstDeposit(a)
		w.disk("b").Inject(memstore.Faults{})
		w.Advance(10 * time.Second)
	})
}

func TestScrubRepairsDamageAtRest(t *testing.T) {
	for source, after := range map[string]time.Duration{"peer": idle, "memory": time.Hour} {
		t.Run(source, func(t *testing.T) {
			in(t, false, func(w *world) {
				w.tune = func(cfg *node.Config) { cfg.PassivateAfter = after }
				a, b := w.startPair()
				w.damageAll("a")
				w.Advance(time.Minute)

				if got := w.repairs(a, source); got != jars {
					w.Errorf("%d repairs, want %d", got, jars)
				}

				w.Kill(a, b) // the copies of a are now as good as those of b
				w.damageAll("b")

				a = w.Launch(w.config("a", "1.0.0", node.Mirrors(1)))
				w.WaitReady(a, w.Launch(w.config("b", "1.0.0", node.Mirrors(1))))
				w.wantFirstDeposit(a)
			})
		})
	}
}

func TestSwapVerifiesTheMirrorsCopy(t *testing.T) {
	for name, after := range map[string]time.Duration{"passive": idle, "in memory": time.Hour} {
		t.Run(name, func(t *testing.T) {
			in(t, false, func(w *world) {
				w.tune = func(cfg *node.Config) { cfg.PassivateAfter = after }
				a, b := w.Start(w.config("a", "1.0.0", node.Mirrors(1))), w.Start(w.config("b", "1.1.0", node.Mirrors(1)))
				w.depositAll(a, "first", 1)
				w.Advance(20 * time.Second)

				w.damageAll("b")
				w.WaitRollout(w.startRollout("1.1.0").Revision)
				w.check(w.Stop(a))
				w.Kill(b)

				w.wantFirstDeposit(w.Start(w.config("b", "1.1.0", node.Mirrors(1))))
			})
		})
	}
}

// The older release cannot read the owner's stored record, so the owner converts the process in its memory.
func TestRollbackToADamagedMirror(t *testing.T) {
	in(t, false, func(w *world) {
		a := w.start("a", "1.0.0")
		w.depositAll(a, "first", 1)

		b := w.start("b", "2.0.0")
		w.bake("2.0.0")
		w.depositAll(b, "second", 2)
		w.awaitPassive(a, jars)
		w.awaitPassive(b, jars)
		w.damageAll("a")

		w.Undo()
		w.check(w.Stop(b))
		w.wantFirstDeposit(a)
		w.depositAll(a, "third", 3)
	})
}

// removeAll deletes each jar from a store behind its node's back, as a flipped bit in the header of a page does.
func (w *world) removeAll(s store.Store) {
	w.Helper()

	cluster, err := s.Cluster(w.Context())
	w.check(err)
	w.check(s.Bind(w.Context(), cluster))

	for i := range jars {
		addr, _ := segue.ParseAddress(jar(i))
		remove := store.DeletePrefix([]byte("p" + jar(i) + "\x00"))
		w.check(s.Write(w.Context(), []store.Batch{{Shard: segue.ShardOf(addr, jarShards), Ops: []store.Op{remove}}}))
	}
}

func TestMissingRecordsAreRepairedWhileTheTwinExists(t *testing.T) {
	t.Run("swap", func(t *testing.T) {
		path := filepath.Join(t.TempDir(), "store.db")

		in(t, false, func(w *world) {
			file, err := diskstore.Open(path, diskstore.Options{}) // a swap has a faster check for this type of store
			w.check(err)

			defer file.Close()

			cfg := w.config("b", "1.1.0", node.Mirrors(1))
			cfg.Store = file

			a, b := w.Start(w.config("a", "1.0.0", node.Mirrors(1))), w.Start(cfg)
			w.depositAll(a, "first", 1)
			w.Advance(20 * time.Second)

			w.removeAll(file)
			w.WaitRollout(w.startRollout("1.1.0").Revision)
			w.check(w.Stop(a))
			w.wantFirstDeposit(b)
			w.check(w.Stop(b))
		})
	})

	t.Run("scrub", func(t *testing.T) {
		in(t, false, func(w *world) {
			a, _ := w.startPair()
			w.removeAll(w.disk("a").Open())
			w.Advance(time.Minute)

			if got := w.repairs(a, "peer"); got != jars {
				w.Errorf("%d repairs, want %d", got, jars)
			}

			w.wantFirstDeposit(a)
		})
	})
}
