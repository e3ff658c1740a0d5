//go:build scenarios || postgres

package rollout_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/testkit/testcluster"
	"github.com/segue-cluster/segue/node"
	"github.com/segue-cluster/segue/seguetest"
	"github.com/segue-cluster/segue/store/memstore"
)

// A stopped is a service that has stored its counters with release 1.0.0 and was scaled to zero.
type stopped struct {
	*seguetest.Cluster

	t     *testing.T
	place func(*node.Config) // gives a node its storage
}

func fromZero(t *testing.T, places []string, test func(s *stopped)) {
	t.Helper()
	t.Parallel()

	for _, place := range places {
		t.Run(place, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				disk, dir := memstore.New(memstore.Config{Shared: place == "database"}), t.TempDir()
				s := &stopped{Cluster: testcluster.Volatile(seguetest.New(t)), t: t, place: func(cfg *node.Config) {
					if place != "database" { // there a new cluster forms
						cfg.Name, cfg.DataDir = "machine", dir
					}

					cfg.Checkpoint = place == "checkpoint"
					if !cfg.Checkpoint {
						cfg.Durability, cfg.Store = node.DurabilitySync, disk.Open()
					}
				}}

				old := s.launch(good("1.0.0"))
				s.WaitReady(old)

				for i := range counterCount {
					if _, err := node.Ask[meter](t.Context(), old.Node, address(i), "add", none{}); err != nil {
						t.Fatal(err)
					}
				}

				s.stop(old)
				test(s)
			})
		})
	}
}

func (s *stopped) launch(cfg node.Config) *seguetest.Node {
	s.place(&cfg)

	return s.Launch(cfg)
}

func (s *stopped) stop(n *seguetest.Node) {
	s.t.Helper()
	s.Advance(time.Second)

	if err := s.Stop(n); err != nil {
		s.t.Fatal(err)
	}
}

func (s *stopped) awaitUnready(n *seguetest.Node, reason string) {
	s.t.Helper()
	s.Eventually(func() error {
		if err := n.Ready(s.t.Context()); err == nil || !strings.Contains(err.Error(), reason) {
			return errors.Join(fmt.Errorf("want a node that is unready with %q", reason), err)
		}

		return nil
	})
}

func (s *stopped) wantCounters(n *seguetest.Node) {
	s.t.Helper()
	s.WaitReady(n)

	for i := range counterCount {
		if got, err := node.Ask[meter](s.t.Context(), n.Node, address(i), "get", none{}); err != nil || got.N != 1 {
			s.t.Fatalf("%s = %v, %v, want 1", address(i), got, err)
		}
	}
}

func (s *stopped) wantCalls(j *journal, want string) {
	s.t.Helper()
	s.Advance(2 * time.Second)

	var got []string
	for _, call := range j.list() {
		got = append(got, fmt.Sprint(call.Hook, " ", call.Previous, ">", call.Release))
	}

	if strings.Join(got, ", ") != want {
		s.t.Errorf("hooks = %q, want %s", got, want)
	}
}

func TestHooksRunFromZero(t *testing.T) {
	fromZero(t, []string{"database", "embedded", "checkpoint"}, func(s *stopped) {
		var j journal

		migrated := make(chan struct{})
		cfg := j.hooked(good("1.1.0"), func(ctx context.Context, _ admin.HookCall) error {
			select {
			case <-migrated:
			case <-ctx.Done():
			}

			return ctx.Err()
		})

		n := s.launch(cfg)
		s.awaitUnready(n, "before_move")

		ctx, cancel := context.WithTimeout(s.t.Context(), time.Second)
		defer cancel()

		if _, err := node.Ask[meter](ctx, n.Node, address(0), "get", none{}); err == nil && !strings.HasSuffix(s.t.Name(), "checkpoint") {
			s.t.Error("a stored process was served before the hook had ended")
		}

		close(migrated)
		s.wantCounters(n)
		s.wantCalls(&j, "before_move 1.0.0>1.1.0, after_finalize 1.0.0>1.1.0")

		// A restart is no deployment.
		s.stop(n)
		s.wantCounters(s.launch(cfg))
		s.wantCalls(&j, "before_move 1.0.0>1.1.0, after_finalize 1.0.0>1.1.0")
	})
}

func TestFailedHookFromZero(t *testing.T) {
	fromZero(t, []string{"database", "embedded"}, func(s *stopped) {
		var (
			j     journal
			fixed atomic.Bool
		)

		cfg := j.hooked(good("1.1.0"), func(context.Context, admin.HookCall) error {
			if !fixed.Load() {
				return errBug
			}

			return nil
		})

		// The previous release can return.
		n := s.launch(cfg)
		s.awaitUnready(n, "rolled_back: hook before_move failed: bug")
		s.stop(n)

		n = s.launch(good("1.0.0"))
		s.wantCounters(n)
		s.stop(n)

		n = s.launch(cfg)
		s.awaitUnready(n, "rolled_back: hook before_move failed: bug")
		fixed.Store(true)

		if _, err := n.Admin().RetryRollout(s.t.Context(), 1); err != nil {
			s.t.Fatal(err)
		}

		s.wantCounters(n)
	})
}

func TestIncompatibleFromZero(t *testing.T) {
	fromZero(t, []string{"database", "embedded"}, func(s *stopped) {
		for _, release := range []string{"1.1.0", "1.0.0"} {
			cfg := incompatible(release)
			cfg.AutoRollout = false

			n := s.launch(cfg)
			s.awaitUnready(n, fmt.Sprintf("cannot read %d of %d sampled processes of kind counter", counterCount, counterCount))
			s.stop(n)
		}

		s.wantCounters(s.launch(good("1.0.0")))
	})
}

// An orchestrator may start the next release before it stops the node that is held back.
func TestReplaceAHeldRelease(t *testing.T) {
	t.Parallel()

	for _, next := range []string{"1.0.0", "1.2.0"} {
		t.Run(next, func(t *testing.T) {
			fromZero(t, []string{"database"}, func(s *stopped) {
				var j journal

				held := s.launch(j.hooked(good("1.1.0"), func(context.Context, admin.HookCall) error { return errBug }))
				s.awaitUnready(held, "rolled_back: hook before_move failed")

				n := s.launch(good(next))
				s.WaitReady(n)
				s.stop(held)
				s.wantCounters(n)
			})
		})
	}
}
