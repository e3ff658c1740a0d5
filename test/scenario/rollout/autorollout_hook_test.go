//go:build scenarios || postgres

package rollout_test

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
	"github.com/segue-cluster/segue/node"
)

// A journal records the calls of all hooks.
type journal struct {
	mu    sync.Mutex
	calls []admin.HookCall
}

// hooked gives a release all hooks. They record their calls and return the result of f.
func (j *journal) hooked(cfg node.Config, f func(context.Context, admin.HookCall) error) node.Config {
	hook := node.RolloutHook{Func: func(ctx context.Context, call admin.HookCall) error {
		j.mu.Lock()
		j.calls = append(j.calls, call)
		j.mu.Unlock()

		return f(ctx, call)
	}}
	cfg.RolloutHooks = node.RolloutHooks{BeforeMove: hook, AfterFinalize: hook, AfterRollback: hook}

	return cfg
}

func (j *journal) list() []admin.HookCall {
	j.mu.Lock()
	defer j.mu.Unlock()

	return slices.Clone(j.calls)
}

func succeed(context.Context, admin.HookCall) error { return nil }

func hookStates(ro admin.Rollout) string {
	var list []string
	for _, h := range ro.Ledger.Hooks {
		list = append(list, fmt.Sprintf("%s %s %d", h.Hook, h.State, h.Attempts))
	}

	return strings.Join(list, ", ")
}

// awaitHooks waits until the hooks of the latest rollout are as given, each as "HOOK STATE ATTEMPTS".
func (d *deployment) awaitHooks(want string) admin.Rollout {
	d.t.Helper()

	return d.await("at hooks "+want, func(ro admin.Rollout) bool { return hookStates(ro) == want })
}

func TestHookSurvivesItsNodeAndTheLeader(t *testing.T) {
	simulateDeployment(t, replicas, func(d *deployment) {
		t := d.t
		var j journal

		d.template = j.hooked(good("1.1.0"), func(ctx context.Context, call admin.HookCall) error {
			if call.Attempt == 1 && call.Hook == admin.BeforeMove {
				<-ctx.Done()

				return ctx.Err()
			}

			return nil
		})
		d.until("the first hook runs", func() bool { return len(j.list()) > 0 })
		d.run(5 * time.Second)
		d.checkLedger()

		leader := d.leader()
		d.terminate(leader)
		d.WaitReady(d.launch(leader.cfg).Node)

		for _, p := range d.of("1.1.0") {
			if strings.Contains(p.Logs(), "running rollout hook") {
				d.crash(p)
			}
		}

		d.awaitPhase(admin.Baking)

		if len(j.list()) != 2 {
			t.Errorf("calls until the bake = %+v, want two attempts of before_move", j.list())
		}

		d.finish()

		// All old nodes are gone, so the ledger has outlived them.
		ro, calls := d.awaitHooks("before_move succeeded 2, after_finalize succeeded 1"), j.list()
		want := admin.HookCall{
			Hook: admin.BeforeMove, Key: ro.Ledger.Hooks[0].Key, Attempt: 2, Cluster: "test", Revision: 1, Release: "1.1.0", Previous: "1.0.0",
		}

		if len(calls) != 3 || calls[1] != want || calls[0].Key != want.Key || calls[2].Key == want.Key {
			t.Errorf("calls = %+v, want %+v second and with the key of the first", calls, want)
		}
	})
}

func TestUndoAfterTheCleanupNeedsConsent(t *testing.T) {
	simulateDeployment(t, replicas, func(d *deployment) {
		var j journal

		d.template = j.hooked(good("1.1.0"), succeed)
		d.finish()
		d.awaitHooks("before_move succeeded 1, after_finalize succeeded 1")

		d.template = good("1.0.0")
		d.run(time.Minute)

		for _, p := range d.of("1.0.0") {
			if !strings.Contains(p.why, "return to the release with: segue rollout undo") {
				d.t.Errorf("readiness of an old pod = %q, want a request for consent", p.why)
			}
		}

		d.checkLedger("1.0.0>1.1.0 completed")

		d.Undo()
		d.finish()
	})
}

func TestFailedFirstHookMovesNothing(t *testing.T) {
	simulateDeployment(t, 1, func(d *deployment) {
		t := d.t
		var j journal

		d.writesPerTick = 1
		d.template = j.hooked(good("1.1.0"), func(context.Context, admin.HookCall) error {
			return errors.New("connect to postgres://app:hunter2@db/app: refused")
		})

		ro := d.awaitHooks("before_move failed 5")
		d.checkNeverReady("hook before_move failed: connect to postgres://xxxxx@db/app: refused")
		d.checkLedger("1.0.0>1.1.0 rolled_back")

		if ro.Ledger.Shards > 0 || len(j.list()) != 5 || strings.Contains(fmt.Sprint(ro)+d.of("1.1.0")[0].Logs(), "hunter2") {
			t.Errorf("rollout after %d calls = %+v", len(j.list()), ro)
		}
	})
}

func TestHookAfterRollbackAndItsRetry(t *testing.T) {
	simulateDeployment(t, 1, func(d *deployment) {
		t := d.t
		var (
			j        journal
			repaired atomic.Bool
		)

		d.template = j.hooked(erring("1.1.0", always), func(ctx context.Context, call admin.HookCall) error {
			if call.Hook == admin.AfterRollback && !repaired.Load() {
				<-ctx.Done()

				return ctx.Err()
			}

			return nil
		})
		d.template.RolloutHooks.Timeout = 2 * time.Second

		ro := d.awaitHooks("before_move succeeded 1, after_rollback failed 1")
		if h := ro.Ledger.Hooks[1]; ro.Phase != admin.RolledBack || !strings.Contains(h.Message, "hook-timeout of 2s") {
			t.Errorf("rollout = %+v", ro)
		}

		repaired.Store(true)

		if _, err := d.operator().RetryRollout(t.Context(), 0); err != nil {
			t.Fatal(err)
		}

		d.awaitHooks("before_move succeeded 1, after_rollback succeeded 1")
		d.checkLedger("1.0.0>1.1.0 rolled_back")

		if calls := j.list(); len(calls) != 3 || calls[1].Key != calls[2].Key {
			t.Errorf("calls = %+v, want the retry with the same key", calls)
		}
	})
}

func TestHooksOfManualRollouts(t *testing.T) {
	simulateDeployment(t, replicas, func(d *deployment) {
		t := d.t
		var (
			j     journal
			fixed atomic.Bool
		)

		cfg := j.hooked(good("1.1.0"), func(ctx context.Context, call admin.HookCall) error {
			if !fixed.Load() {
				panic("no such table")
			}

			time.Sleep(5 * time.Second) // longer than one request waits

			return succeed(ctx, call)
		})
		cfg.AutoRollout = false
		next := d.Start(cfg)

		if _, err := d.operator().StartRollout(t.Context(), admin.StartRequest{To: "1.1.0"}); !errors.Is(err, segue.ErrRefused) ||
			!strings.Contains(err.Error(), "panic: no such table") {
			t.Errorf("start = %v, want it refused with the panic", err)
		}

		d.awaitPhase(admin.RolledBack)

		if _, err := d.operator().RetryRollout(t.Context(), 0); !errors.Is(err, segue.ErrRefused) {
			t.Errorf("retry of a manual rollout = %v, want it refused", err)
		}

		fixed.Store(true)
		d.Rollout("1.1.0")
		d.run(2 * time.Second)

		ro := d.awaitHooks("before_move succeeded 1, after_finalize pending 0")
		if why := ro.Ledger.Hooks[1].Message; why != "waiting for 3 old nodes to stop" {
			t.Errorf("after_finalize is pending because %q", why)
		}

		// A restart of an old node is no undo.
		d.WaitReady(d.launch(good("1.0.0")).Node)
		d.checkLedger("1.0.0>1.1.0 rolled_back", "1.0.0>1.1.0 completed")

		d.Undo()
		d.awaitHooks("after_rollback succeeded 1")

		if got, calls := hookStates(d.ledger()[1]), j.list(); got != "before_move succeeded 1, after_finalize skipped 0" ||
			len(calls) != 3 || calls[2].Release != "1.1.0" {
			t.Errorf("hooks of the undone rollout = %s; calls = %+v", got, calls)
		}

		if err := d.Stop(next); err != nil {
			t.Error(err)
		}
	})
}
