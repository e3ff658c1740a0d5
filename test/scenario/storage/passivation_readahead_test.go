//go:build scenarios || e2e || postgres

package storage_test

import (
	"sync/atomic"
	"testing"
	"time"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/node"
	"github.com/segue-cluster/segue/store/memstore"
)

func (w *world) startRollout(release string) admin.Rollout {
	w.Helper()

	ro, err := w.Admin().StartRollout(w.Context(), admin.StartRequest{To: release, Stages: []int{100}})
	w.check(err)

	return ro
}

func TestSourceReadsFewLargeStatesAhead(t *testing.T) {
	const count, size = 96, 512 << 10

	in(t, false, func(w *world) {
		w.tune = func(cfg *node.Config) { cfg.Shards = 64 }
		w.disks["b"] = memstore.New(memstore.Config{SyncTime: 100 * time.Millisecond})
		a := w.start("a", "1.0.0")
		w.start("b", "1.1.0")

		for i := range count {
			_, err := node.Call[contents](w.Context(), a.Node, jar(i), jarDeposit{N: 1, Padding: make([]byte, size)})
			w.check(err)
		}

		w.awaitPassive(a, count)

		ro := w.startRollout("1.1.0")
		w.Advance(50 * time.Millisecond) // the target has stored nothing yet

		if got := w.metric(a, "segue_passive_reads_total"); got == 0 || got > count/2 {
			w.Errorf("the source has read %d of %d processes, want some and at most half", got, count)
		}

		ro = w.WaitRollout(ro.Revision)
		if ro.Ledger.Moved != count {
			w.Errorf("ledger = %+v, want %d moved", ro.Ledger, count)
		}
	})
}

func TestFullSourceDelaysItsReadsButMoves(t *testing.T) {
	in(t, false, func(w *world) {
		var used atomic.Uint64

		cfg := w.config("a", "1.0.0")
		cfg.Memory = func() (uint64, uint64) { return used.Load(), 100 << 20 }
		a := w.Start(cfg)
		w.start("b", "1.1.0")
		w.depositAll(a, "first", 1)
		w.awaitPassive(a, jars)
		used.Store(72 << 20)

		ro := w.startRollout("1.1.0")
		w.Advance(time.Second)

		if now, err := w.Admin().Rollout(w.Context(), ro.Revision); err != nil || now.Ledger.Moved > 0 {
			w.Errorf("ledger = %+v, %v, want shards that wait for memory", now.Ledger, err)
		}

		ro = w.WaitRollout(ro.Revision)
		if ro.Ledger.Moved != jars {
			w.Errorf("ledger = %+v, want %d moved", ro.Ledger, jars)
		}
	})
}
