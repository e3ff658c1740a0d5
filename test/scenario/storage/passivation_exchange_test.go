//go:build scenarios || e2e || postgres

package storage_test

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/node"
	"github.com/segue-cluster/segue/seguetest"
	"github.com/segue-cluster/segue/store/memstore"
)

// startWithDamagedMirror makes two deposits, and damages the passive copy of the first jar on the mirror.
func (w *world) startWithDamagedMirror(release string) (owner, mirror *seguetest.Node) {
	a := w.Start(w.config("a", "1.0.0", node.Mirrors(1)))
	w.depositAll(a, "first", 1)

	b := w.Start(w.config("b", release, node.Mirrors(1)))
	w.awaitPassive(b, jars)
	w.depositAll(a, "second", 2) // a pairing checks the states that it sends in blocks, but updates stay unchecked
	w.awaitPassive(b, jars)
	w.damage("b", 0)

	return a, b
}

func TestExchangeWithADamagedMirror(t *testing.T) {
	in(t, false, func(w *world) {
		a, b := w.startWithDamagedMirror("2.0.0")

		ro, err := w.Admin().StartRollout(w.Context(), admin.StartRequest{To: "2.0.0", Stages: []int{100}})
		w.check(err)

		if l := w.WaitRollout(ro.Revision).Ledger; l.Moved != jars || l.Quarantined > 0 {
			w.Fatalf("the ledger is %+v, want %d moved processes", l, jars)
		}

		w.depositAll(b, "third", 3)
		w.check(w.Stop(a))
		w.awaitPassive(b, jars)

		for i, id := range []string{"first", "second", "third", "fourth"} {
			w.depositAll(b, id, int64(i+1))
		}

		w.wantNoLoss()
	})
}

// An update replaces the damaged state, but not the request IDs that were stored with it.
func TestDamagedMirrorRepeatsNoRequest(t *testing.T) {
	for name, updates := range map[string]int{"exchanged at once": 1, "written again": 2} {
		t.Run(name, func(t *testing.T) {
			in(t, false, func(w *world) {
				a, b := w.startWithDamagedMirror("2.0.0")

				for i := range updates {
					_, err := node.CallOnce[contents](w.Context(), a.Node, fmt.Sprint("update", i), jar(0), jarDeposit{N: 1})
					w.check(err)
					w.Advance(10 * time.Second)
				}

				ro, err := w.Admin().StartRollout(w.Context(), admin.StartRequest{To: "2.0.0", Stages: []int{100}})
				w.check(err)
				w.Advance(10 * time.Second)
				w.depositAll(b, "first", 1)

				ro, err = w.Admin().Rollout(w.Context(), ro.Revision)
				w.check(err)

				if l := ro.Ledger; l.Moved != jars {
					w.Errorf("the ledger is %+v", l)
				}
			})
		})
	}
}

func TestExchangeWaitsForUnreadRequestIDs(t *testing.T) {
	in(t, false, func(w *world) {
		a, b := w.startWithDamagedMirror("1.1.0") // this release has no conversion, which would check every process
		w.disk("b").Inject(memstore.Faults{Read: errors.New("input/output error")})

		_, err := node.CallOnce[contents](w.Context(), a.Node, "update", jar(0), jarDeposit{N: 1})
		w.check(err)
		w.Advance(2 * time.Second)
		w.disk("b").Inject(memstore.Faults{})

		w.startRollout("1.1.0")
		w.Advance(10 * time.Second)
		w.depositAll(b, "first", 1)
	})
}

func TestExchangeCountsNoBytes(t *testing.T) {
	in(t, false, func(w *world) {
		w.tune = func(cfg *node.Config) { cfg.PassivateAfter = time.Hour } // a passive process forgets its size
		a := w.Start(w.config("a", "1.0.0", node.Mirrors(1)))
		w.depositAll(a, "first", 1)
		w.Start(w.config("b", "2.0.0", node.Mirrors(1)))
		w.Advance(10 * time.Second) // the shards get their mirrors
		w.depositAll(a, "second", 2)

		ro := w.startRollout("2.0.0")
		if l := w.WaitRollout(ro.Revision).Ledger; l.Moved != jars || l.Bytes != 0 {
			w.Errorf("the ledger is %+v, want %d processes and no bytes", l, jars)
		}
	})
}
