//go:build scenarios || e2e || postgres

package storage_test

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/testkit/memnet"
	"github.com/segue-cluster/segue/node"
	"github.com/segue-cluster/segue/seguetest"
)

// move rolls a release out without a bake period, and requires that the ledger counts every jar.
func (w *world) move(release string) admin.Rollout {
	w.Helper()

	ro := w.WaitRollout(w.startRollout(release).Revision)
	if ro.Ledger.Moved != jars {
		w.Fatalf("rollout = %+v, want %d moved processes", ro, jars)
	}

	return ro
}

// pair starts an owner whose jars have one deposit each, and a target. It returns once the jars
// that the target's readiness check has read are passive again.
func (w *world) pair(target node.Config) (a, b *seguetest.Node) {
	w.Helper()

	a = w.start("a", "1.0.0")
	w.depositAll(a, "first", 1)
	b = w.Start(target)
	w.awaitPassive(a, jars)

	return a, b
}

func TestPassiveProcessesMoveWithoutTheirState(t *testing.T) {
	in(t, true, func(w *world) {
		a, b := w.pair(w.config("b", "1.1.0"))

		if ro := w.move("1.1.0"); ro.Ledger.Bytes != 0 {
			w.Errorf("the rollout sent %d bytes of state", ro.Ledger.Bytes)
		}

		if left, reads := w.metric(b, "segue_passivations_total"), w.metric(b, "segue_passive_reads_total"); left+reads != 0 {
			w.Errorf("the target passivated %d processes and read %d, want none", left, reads)
		}

		w.awaitPassive(a, 0)
		w.awaitPassive(b, jars)
		w.Kill(a)
		w.depositAll(b, "first", 1) // the request IDs are remembered
		w.depositAll(b, "second", 2)
	})
}

func TestPassiveProcessesThatMustBeSent(t *testing.T) {
	var activated atomic.Int32

	hook := node.OnActivate(func(context.Context, string, *jarV1) (func(node.Reason), error) {
		activated.Add(1)

		return func(node.Reason) {}, nil
	})

	for name, target := range map[string]func(w *world) node.Config{
		"conversion":      func(w *world) node.Config { return w.config("b", "2.0.0") },
		"activation hook": func(w *world) node.Config { return w.config("b", "1.1.0", hook) },
		"no passivation": func(w *world) node.Config {
			cfg := w.config("b", "1.1.0")
			cfg.PassivateAfter, cfg.Memory = 0, func() (uint64, uint64) { return 0, 0 }

			return cfg
		},
	} {
		t.Run(name, func(t *testing.T) {
			in(t, true, func(w *world) {
				cfg := target(w)
				_, b := w.pair(cfg)

				if ro := w.move(cfg.Release); ro.Ledger.Bytes == 0 {
					w.Error("the rollout sent no state")
				}

				w.depositAll(b, "second", 2)
			})
		})
	}

	if got := activated.Load(); got != jars {
		t.Errorf("%d activations, want %d", got, jars)
	}
}

func TestTimerOfAPassiveProcessMoves(t *testing.T) {
	in(t, true, func(w *world) {
		a, b := w.pair(w.config("b", "1.1.0"))

		_, err := node.Call[contents](w.Context(), a.Node, jar(0), remind{After: time.Minute, Every: time.Hour})
		w.check(err)
		w.awaitPassive(a, jars)
		w.move("1.1.0")
		w.Advance(2 * time.Minute)

		asked := time.Now()
		if got, err := w.get(b, 0); err != nil || len(got.Rang) != 1 || got.Rang[0] >= asked.UnixMilli() {
			w.Errorf("get = %+v, %v, want a timer that has fired by itself", got, err)
		}
	})
}

func TestDamagedRecordIsReportedAtItsFirstUse(t *testing.T) {
	in(t, true, func(w *world) {
		a, b := w.pair(w.config("b", "1.1.0"))

		addr, _ := segue.ParseAddress(jar(0))
		if !w.disk("a").Damage(segue.ShardOf(addr, jarShards), []byte("p"+jar(0)+"\x00")) {
			w.Fatal("no record to damage")
		}

		w.check(w.Stop(a))

		if got, err := node.Call[contents](w.Context(), b.Node, jar(0), jarDeposit{N: 1}); !errors.Is(err, segue.ErrProcessLost) {
			w.Errorf("deposit = %+v, %v, want %v", got, err, segue.ErrProcessLost)
		}

		w.Eventually(func() error {
			if losses, err := w.Admin().Losses(w.Context()); err != nil || !strings.Contains(fmt.Sprint(losses), jar(0)) {
				return fmt.Errorf("losses = %+v, %w, want %s", losses, err, jar(0))
			}

			return nil
		})
	})
}

// latency keeps a session open for long enough that calls and faults overlap with it.
const latency = 20 * time.Millisecond

// Every jar gets its next deposit at another time of the move, during which a node may die.
func TestCallsAndCrashesDuringPassiveMoves(t *testing.T) {
	in(t, true, func(w *world) { w.moveWithCalls("", 0) })

	for _, dies := range []string{"target", "source"} {
		for delay := 2 * latency; delay <= 20*latency; delay += 2 * latency {
			t.Run(fmt.Sprint(dies, "/", delay), func(t *testing.T) {
				in(t, true, func(w *world) { w.moveWithCalls(dies, delay) })
			})
		}
	}
}

// moveWithCalls runs a rollout whose "source" or "target", or neither, dies after a delay.
func (w *world) moveWithCalls(dies string, delay time.Duration) {
	a, b := w.pair(w.config("b", "1.1.0"))
	to := "1.1.0"

	if dies == "source" {
		w.move(to)
		to = "1.0.0"
	}

	memnet.Of(w.Cluster).Delay(func(from, to netip.Addr) time.Duration {
		if from == to {
			return 0
		}

		return latency
	})

	_, err := w.Admin().StartRollout(w.Context(), admin.StartRequest{To: to, Stages: []int{100}})
	w.check(err)

	var callers sync.WaitGroup

	for i := range jars {
		callers.Go(func() {
			time.Sleep(time.Duration(i) * latency)

			ctx, cancel := context.WithTimeout(w.Context(), 2*time.Minute)
			defer cancel()

			if got, err := node.CallOnce[contents](ctx, a.Node, "second", jar(i), jarDeposit{N: 1}); err != nil || got.Sum != 2 {
				w.Errorf("deposit into %s = %d, %v, want 2", jar(i), got.Sum, err)
			}
		})
	}

	w.Advance(delay)
	if dies != "" {
		w.Kill(b)
	}

	callers.Wait()

	for i, id := range []string{"first", "second", "third"} {
		w.depositAll(a, id, int64(i+1))
	}
}
