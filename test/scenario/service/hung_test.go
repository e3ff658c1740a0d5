//go:build scenarios

package service_test

import (
	"context"
	"errors"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/node"
	"github.com/segue-cluster/segue/seguetest"
)

// hangingRelease has writes that change the state and then hang, while hangs is set.
func hangingRelease(t *testing.T, name string, hangs *atomic.Bool, options ...node.KindOption) node.Config {
	t.Helper()

	return release(name, append(options,
		action("write", func(_ *node.Turn, c *counter) error {
			if hangs.Load() {
				c.N = -1

				<-t.Context().Done()
			}

			c.N++

			return nil
		}),
		action("arm", func(turn *node.Turn, _ *counter) error { return turn.After("t", time.Second, tock{}) }),
		node.On("tock", func(_ *node.Turn, c *counter, _ tock) (counter, error) {
			if hangs.Load() {
				<-t.Context().Done()
			}

			c.N += 100

			return *c, nil
		}))...)
}

type tock struct{}

// Every process hangs on the new release, with a further request queued, or in a timer.
func TestHangingReleaseIsRolledBack(t *testing.T) {
	onEverySite(t, func(t *testing.T, s *site) { //nolint:thelper // the body of a subtest
		var hangs atomic.Bool

		old := s.start(hangingRelease(t, "1.0.0", new(atomic.Bool)))
		s.start(hangingRelease(t, "2.0.0", &hangs))

		ro, err := s.Admin().StartRollout(t.Context(), admin.StartRequest{To: "2.0.0", BakeMS: time.Hour.Milliseconds(), Stages: []int{100}})
		must(t, err)
		s.WaitRollout(ro.Revision)

		eachKey(func(key string) { expect(t, old, key, "write", 1) })
		expect(t, old, "timer", "arm", 0)
		hangs.Store(true)

		var callers sync.WaitGroup

		for range 2 {
			eachKey(func(key string) {
				callers.Go(func() {
					ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
					defer cancel()

					if _, err := node.Ask[counter](ctx, old.Node, "c/"+key, "write", none{}); err == nil {
						t.Errorf("a hung write to %s was acknowledged", key)
					}
				})
			})
		}

		callers.Wait()

		ro, err = s.Admin().UndoRollout(t.Context(), admin.UndoRequest{})
		must(t, err)
		s.Advance(90 * time.Second) // the limit for a timer

		ro = s.WaitRollout(ro.Revision)
		if ro.Ledger.AbortedSessions > 0 {
			t.Errorf("%d sessions were aborted, which ends their mirrors", ro.Ledger.AbortedSessions)
		}

		eachKey(func(key string) { expect(t, old, key, "get", 1) }) // the queued write has expired
		expect(t, old, "timer", "get", 100)
		s.wantNoLosses()
	})
}

// A turn is recorded when it ends, which those of this release never do.
func TestGateAndStatusNoticeHangs(t *testing.T) {
	onEverySite(t, func(t *testing.T, s *site) { //nolint:thelper // the body of a subtest
		var hangs atomic.Bool

		old := s.start(hangingRelease(t, "1.0.0", new(atomic.Bool)))
		s.start(hangingRelease(t, "2.0.0", &hangs))
		eachKey(func(key string) { expect(t, old, key, "write", 1) })

		ro, err := s.Admin().StartRollout(t.Context(), admin.StartRequest{
			To: "2.0.0", BakeMS: time.Hour.Milliseconds(), Stages: []int{100}, Gates: []string{"errors"}, StageMS: 1,
		})
		must(t, err)
		s.WaitRollout(ro.Revision)
		s.Advance(2 * time.Second)
		hangs.Store(true)

		var callers sync.WaitGroup

		eachKey(func(key string) {
			callers.Go(func() {
				if ask(t, old, key, "write") == nil {
					t.Errorf("a hung write to %s was acknowledged", key)
				}
			})
		})
		callers.Wait()

		s.awaitStatus(func(st *admin.Status) bool {
			return st.Health == admin.Degraded && strings.Contains(strings.Join(st.Reasons, "\n"), `has been running "write"`)
		})
		s.Advance(30 * time.Second)

		ro, err = s.Admin().Rollout(t.Context(), ro.Revision)
		must(t, err)

		if ro.Phase != admin.RolledBack || !strings.Contains(ro.Message, "c.write had 32 hung turns") {
			t.Fatalf("the rollout is %s: %s", ro.Phase, ro.Message)
		}

		if e := ro.Measurements.EntryPoints[0]; e.Status != admin.EntryHung || e.New != (admin.RouteStats{Requests: 32, Failed: 32}) {
			t.Errorf("the first entry point is %+v, want 32 failures in 32 runs", e)
		}

		s.awaitStatus(func(st *admin.Status) bool { return st.Health == admin.Healthy })
		s.wantNoLosses()
	})
}

// The session would time out before the caller, and end the mirror, which may have the only good copy.
func TestUndoRescuesAHungTurnWhoseCallerWaits(t *testing.T) {
	onEverySite(t, func(t *testing.T, s *site) { //nolint:thelper // the body of a subtest
		var hangs atomic.Bool

		old := s.start(hangingRelease(t, "1.0.0", new(atomic.Bool)))
		s.start(hangingRelease(t, "2.0.0", &hangs))
		expect(t, old, "k", "write", 1)

		ro, err := s.Admin().StartRollout(t.Context(), admin.StartRequest{To: "2.0.0", BakeMS: time.Hour.Milliseconds(), Stages: []int{100}})
		must(t, err)
		s.WaitRollout(ro.Revision)
		hangs.Store(true)

		var caller sync.WaitGroup

		caller.Go(func() {
			if err := ask(t, old, "k", "write"); err != nil {
				t.Error(err)
			}
		})
		s.Advance(time.Second)

		_, err = s.Admin().UndoRollout(t.Context(), admin.UndoRequest{})
		must(t, err)
		caller.Wait()
		expect(t, old, "k", "get", 2)
		s.wantNoLosses()
	})
}

// startMirroredPair starts a voter and two hosts without a store, which mirror each other. Only the first host can
// hang, and it has the default drain timeout.
func startMirroredPair(t *testing.T, s *site, hangs *atomic.Bool) (hanging, sound *seguetest.Node) {
	t.Helper()

	s.volatile = true
	s.Start(node.Config{Voters: 1, DataDir: t.TempDir()})

	cfg := hangingRelease(t, "1.0.0", hangs, node.Mirrors(1))
	cfg.DrainTimeout = node.DefaultDrainTimeout

	return s.start(cfg), s.start(hangingRelease(t, "1.0.0", new(atomic.Bool), node.Mirrors(1)))
}

// A session that times out ends the mirror of its shard, and a process that hangs afterwards would have no copy.
func TestStopRescuesHungTurnsBeforeTheSessionTimesOut(t *testing.T) {
	onSite(t, false, func(t *testing.T, s *site) { //nolint:thelper // the body of a test
		var hangs atomic.Bool

		leaving, staying := startMirroredPair(t, s, &hangs)

		eachKey(func(key string) { expect(t, staying, key, "write", 1) })
		s.Advance(time.Minute)
		hangs.Store(true)

		want := map[string]int64{}

		eachKey(func(key string) {
			ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
			defer cancel()

			want[key] = 1
			if _, err := node.Ask[counter](ctx, staying.Node, "c/"+key, "write", none{}); err == nil {
				want[key] = 2
			}
		})

		began := time.Now() // simulated time
		must(t, s.Stop(leaving))

		if took := time.Since(began); took < node.DefaultHandoffTimeout/2 || took >= node.DefaultHandoffTimeout {
			t.Errorf("the stop took %v, want it to wait for the turns, but for less than the session's timeout", took)
		}

		eachKey(func(key string) { expect(t, staying, key, "get", want[key]) })
		s.wantNoLosses()
	})
}

// The mirror exits at its drain timeout, and has the only copy of the states from before the hung turns.
func TestStoppingMirrorIsReplacedBehindHungTurns(t *testing.T) {
	onSite(t, false, func(t *testing.T, s *site) { //nolint:thelper // the body of a test
		var hangs atomic.Bool

		owner, mirror := startMirroredPair(t, s, &hangs)

		eachKey(func(key string) { expect(t, owner, key, "write", 1) })
		s.Advance(time.Minute)

		spare := s.start(hangingRelease(t, "1.0.0", new(atomic.Bool), node.Mirrors(1)))

		eachKey(func(key string) { expect(t, owner, key, "arm", 1) })
		hangs.Store(true)
		s.Advance(2 * time.Second)

		must(t, s.Stop(mirror))
		must(t, s.Stop(owner))
		eachKey(func(key string) { expect(t, spare, key, "get", 101) })
		s.wantNoLosses()
	})
}

// Without a mirror, a move abandons no turn whose caller waits, and none whose state has no copy.
func TestMoveAwaitsSlowTurns(t *testing.T) {
	const turn = 50 * time.Second

	onEverySite(t, func(t *testing.T, s *site) { //nolint:thelper // the body of a subtest
		var runs atomic.Int64

		slow := action("slow", func(_ *node.Turn, c *counter) error {
			runs.Add(1)
			time.Sleep(turn) // simulated time
			c.N++

			return nil
		})
		old := s.start(release("1.0.0", slow))
		s.start(release("2.0.0", slow))
		add(t, old, "k", 1)

		patience := 2 * turn
		if s.volatile {
			patience = time.Second
		}

		var caller sync.WaitGroup

		caller.Go(func() {
			ctx, cancel := context.WithTimeout(t.Context(), patience)
			defer cancel()

			_, err := node.Ask[counter](ctx, old.Node, "c/k", "slow", none{})
			if err != nil && (!s.volatile || !errors.Is(err, segue.ErrOutcomeUnknown)) {
				t.Error(err)
			}
		})
		s.Advance(time.Second)
		s.Rollout("2.0.0")
		caller.Wait()
		expect(t, old, "k", "get", 2)

		if runs.Load() != 1 {
			t.Errorf("the handler ran %d times", runs.Load())
		}
	})
}

func TestGateNoticesHungTimers(t *testing.T) {
	onSite(t, true, func(t *testing.T, s *site) { //nolint:thelper // the body of a subtest
		var hangs atomic.Bool

		old := s.start(hangingRelease(t, "1.0.0", new(atomic.Bool)))
		s.start(hangingRelease(t, "2.0.0", &hangs))

		ro, err := s.Admin().StartRollout(t.Context(), admin.StartRequest{
			To: "2.0.0", BakeMS: time.Hour.Milliseconds(), Stages: []int{100}, Gates: []string{"errors"}, StageMS: 1,
		})
		must(t, err)
		s.WaitRollout(ro.Revision)
		hangs.Store(true)
		eachKey(func(key string) { expect(t, old, key, "arm", 0) })
		s.Advance(2 * time.Minute)

		ro = s.WaitRollout(ro.Revision)
		if ro.Phase != admin.RolledBack {
			t.Fatalf("the rollout is %s: %s", ro.Phase, ro.Message)
		}

		eachKey(func(key string) { expect(t, old, key, "get", 100) })
	})
}
