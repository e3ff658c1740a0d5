//go:build scenarios || simulation

package rollout_test

import (
	"fmt"
	"maps"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/node"
	"github.com/segue-cluster/segue/seguetest"
)

// sweepTime is long enough for any deletion that is going to happen.
const sweepTime = 20 * time.Second

var writtenByMajor = []string{"game/1", "game/new", "board/1", "board/new"}

// rollBackUnasked stops the only node of a baking major version, which has acknowledged writes. It returns the old node.
func (s *service) rollBackUnasked() *seguetest.Node {
	old, next := s.begin(), s.launchMajor()
	ro := s.bake("2.0.0", games...)
	s.write(write{}, writtenByMajor...)
	must(s.t, s.Stop(next))
	s.Advance(sweepTime)

	ro = s.WaitRollout(ro.Revision)
	if ro.Phase != admin.RolledBack {
		s.t.Fatalf("the rollout is %+v", ro)
	}

	s.expect(2, addresses(games)...)

	return old
}

func (s *service) wantShelved(want map[string]uint64) {
	s.t.Helper()
	s.Eventually(func() error {
		all, err := s.Admin().Copies(s.t.Context())
		got := map[string]uint64{}

		for _, kept := range all.Shelved {
			got[kept.Kind] += kept.Processes
		}

		if err != nil || maps.Equal(got, want) {
			return err
		}

		return fmt.Errorf("the kept states are %v, want %v", got, want)
	})
}

func TestUnaskedRollbackKeepsTheNewStates(t *testing.T) {
	t.Parallel()
	eachSetup(t, false, func(t *testing.T, s *service) {
		t.Helper()

		must(t, s.Stop(s.rollBackUnasked()))
		s.Start(s.config("a", "1.0.0", first, first))
		s.write(write{}, addresses(games)...)
		s.Advance(sweepTime)

		_, err := s.Admin().Rewrite(t.Context(), admin.RewriteRequest{}, nil)
		must(t, err)

		s.launchMajor()
		s.bake("2.0.0", games...)
		s.expect(1, writtenByMajor...)
		s.expect(0, "game/0")
	})
}

func TestRewriteOfAKindDiscardsItsKeptStates(t *testing.T) {
	t.Parallel()
	eachSetup(t, false, func(t *testing.T, s *service) {
		t.Helper()

		s.rollBackUnasked()
		s.wantShelved(map[string]uint64{"game": 2, "board": 2})

		_, err := s.Admin().Rewrite(t.Context(), admin.RewriteRequest{Kind: "game"}, nil)
		must(t, err)
		s.wantShelved(map[string]uint64{"board": 2})
		s.expect(2, addresses(games)...)

		s.launchMajor()
		s.bake("2.0.0", games...)
		s.expect(0, "game/1", "game/new")
		s.expect(1, "board/1", "board/new")
	})
}

// A record has room for two major versions. Consent to a third does not cover the state of a still newer one.
func TestThirdMajorVersionKeepsNewerStates(t *testing.T) {
	t.Parallel()
	eachSetup(t, false, func(t *testing.T, s *service) {
		t.Helper()

		launch := func(name, release string, h history) *seguetest.Node {
			n := s.Launch(s.config(name, release, h, first))
			s.Advance(3 * time.Second)

			return n
		}
		third := history{oldest: 1, head: 3, restart: 2}

		s.begin()
		newest := launch("b", "3.0.0", third)
		s.bake("3.0.0", games...)
		s.write(write{}, "game/1")
		must(t, s.Stop(newest))

		between := launch("c", "2.0.0", major)
		_, err := s.Admin().StartRollout(t.Context(), admin.StartRequest{To: "2.0.0", BakeMS: time.Hour.Milliseconds(), AcceptRestart: games})
		must(t, err)
		s.Advance(10 * time.Second)
		s.write(write{}, "game/1")
		must(t, s.Stop(between))

		launch("d", "3.0.0", third)
		s.bake("3.0.0", games...)
		s.expect(1, "game/1")
	})
}

// Writes that the old release acknowledged after finalization would be deleted with its states.
func TestOldReleaseServesNothingAfterFinalization(t *testing.T) {
	t.Parallel()
	eachSetup(t, false, func(t *testing.T, s *service) {
		t.Helper()

		old, next := s.begin(), s.launchMajor()
		s.finalize(s.bake("2.0.0", games...))
		s.write(write{}, writtenByMajor...)
		must(t, s.Stop(next))

		for _, address := range []string{"game/0", "game/1", "game/unborn"} {
			_, err := node.Call[struct{}](t.Context(), old.Node, address, write{})
			refused(t, err, "start nodes of release 2.0.0")
		}

		s.expect(2, addresses(accounts)...)
		s.Advance(sweepTime)

		status, err := s.Admin().Status(t.Context())
		if err != nil || status.Health != admin.Degraded || !strings.Contains(fmt.Sprint(status.Reasons), "start nodes of release 2.0.0") {
			t.Errorf("the status is %s, %q: %v", status.Health, status.Reasons, err)
		}

		s.Start(s.config("b", "2.0.0", major, second))
		must(t, s.Stop(old))
		s.expect(1, writtenByMajor...)
	})
}

func TestOldReleaseServesAgainWithNewConsent(t *testing.T) {
	t.Parallel()
	eachSetup(t, false, func(t *testing.T, s *service) {
		t.Helper()

		s.begin()
		s.launchMajor()
		s.finalize(s.bake("2.0.0", games...))
		s.finalize(s.bake("1.0.0", games...))
		s.write(write{}, "game/1")
		s.expect(3, "game/1")
	})
}

func TestOldReleaseStaysRetiredAfterTheNextRollout(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := newService(t, setup{durable: true, shared: true})
		old, next := s.begin(), s.launchMajor()
		s.finalize(s.bake("2.0.0", games...))
		s.write(write{}, writtenByMajor...)

		patch := s.Launch(s.config("c", "2.0.1", major, second))
		s.Advance(3 * time.Second)
		s.finalize(s.bake("2.0.1", games...))
		must(t, s.Stop(next))

		_ = s.Stop(patch) // the stop may fail, because the node's shards can pass on only through the store
		s.Advance(time.Minute)

		_, err := node.Call[struct{}](t.Context(), old.Node, "game/1", write{})
		refused(t, err, "start nodes of release 2.0.1")
	})
}

func TestAbortedPatchKeepsTheFinalizedStates(t *testing.T) {
	t.Parallel()
	eachSetup(t, false, func(t *testing.T, s *service) {
		t.Helper()

		old, next := s.begin(), s.launchMajor()
		s.finalize(s.bake("2.0.0", games...))
		s.write(write{}, writtenByMajor...)
		must(t, s.Stop(next))

		patch := s.Launch(s.config("c", "2.0.1", major, second))
		s.Advance(3 * time.Second)

		ro := s.bake("2.0.1", games...)
		_, err := s.Admin().AbortRollout(t.Context(), ro.Revision, admin.AbortRequest{})
		must(t, err)
		s.WaitRollout(ro.Revision)
		must(t, s.Stop(patch))
		s.Advance(sweepTime)

		_, err = node.Call[struct{}](t.Context(), old.Node, "game/1", write{})
		refused(t, err, "no longer serves")

		s.launchMajor()
		s.bake("2.0.0", games...)
		s.expect(1, writtenByMajor...)
	})
}

// eachRestart runs a test in each setup, and with the recommended settings on either store.
func eachRestart(t *testing.T, test func(*testing.T, *service)) {
	t.Helper()
	eachSetup(t, false, test)

	for name, shared := range map[string]bool{"production embedded": false, "production shared": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) { test(t, newService(t, setup{durable: true, shared: shared, production: true})) })
		})
	}
}

// restartWaiting stops the old node and then the one that waits for consent, and starts the latter again. With a shared
// store it has lost its disk, and forms a new cluster.
func (s *service) restartWaiting() *seguetest.Node {
	old, next := s.begin(), s.launchMajor()

	if !s.production { // the node then takes the shards over, instead of only holding them
		_, err := s.Admin().AllowRelease(s.t.Context(), "2.0.0")
		must(s.t, err)
	}

	must(s.t, s.Stop(old))
	must(s.t, s.Stop(next))

	cfg := s.config("b", "2.0.0", major, second)
	if s.shared {
		cfg.DataDir = s.t.TempDir()
	}

	next = s.Launch(cfg)
	s.Advance(sweepTime)

	return next
}

func TestRestartOfAWaitingNodeIsNoConsent(t *testing.T) {
	t.Parallel()
	eachRestart(t, func(t *testing.T, s *service) {
		t.Helper()

		next := s.restartWaiting()
		if writes, err := writesOf(t, next.Node, "game/1"); err == nil {
			t.Fatalf("the new release serves game/1, with %d writes", writes)
		}

		name := "c"
		if s.production && !s.shared { // the old node has kept its state and its vote
			name = "a"
		}

		s.Start(s.config(name, "1.0.0", first, first))
		s.Advance(sweepTime)
		s.expect(2, addresses(games)...)
	})
}

// In a stop of all nodes, the waiting one may get its signal first, and be gone while the old one still drains.
func TestStopOfAllNodesIsNoConsent(t *testing.T) {
	t.Parallel()
	eachSetup(t, false, func(t *testing.T, s *service) {
		t.Helper()

		former := s.begin()

		cfg := s.config("slow", "1.0.0", first, first)
		cfg.SuccessorWait = 10 * time.Second
		old := s.Start(cfg)
		must(t, s.Stop(former))
		must(t, s.Stop(s.launchMajor()))
		must(t, s.Stop(old))

		next := s.Launch(s.config("slow", "2.0.0", major, second))
		s.Advance(sweepTime)

		if writes, err := writesOf(t, next.Node, "game/1"); err == nil {
			t.Fatalf("the new release serves game/1, with %d writes", writes)
		}
	})
}

func TestMajorVersionByRestartAfterAWait(t *testing.T) {
	t.Parallel()
	eachRestart(t, func(t *testing.T, s *service) {
		t.Helper()

		old := s.begin()
		must(t, s.Stop(s.launchMajor()))
		s.Advance(3 * time.Second)
		must(t, s.Stop(old))

		cfg := s.config("a", "2.0.0", major, second)
		if s.shared {
			cfg.DataDir = t.TempDir()
		}

		s.Start(cfg)
		s.expect(0, addresses(games)...)
		s.expect(2, addresses(accounts)...)
	})
}

// The consent itself does not outlive the cluster, so the store must no longer say that it is missing.
func TestConsentedMajorVersionFormsAgain(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := newService(t, setup{durable: true, shared: true, passive: true})
		old, next := s.begin(), s.launchMajor()

		s.bake("2.0.0", games...)
		s.Advance(3 * time.Second)
		s.Kill(old, next)
		s.disks["database"].Crash()

		s.Start(s.config("c", "2.0.0", major, second))
		s.expect(0, addresses(games)...)
	})
}

// waitingAnew starts the major version as a new cluster on the shared store.
func (s *service) waitingAnew() *seguetest.Node {
	next := s.Launch(s.config("anew", "2.0.0", major, second))
	s.Advance(sweepTime)

	return next
}

// abortAndStop aborts a release's rollout in its bake, and stops the nodes in turn after a delay.
func (s *service) abortAndStop(release string, delay time.Duration, nodes ...*seguetest.Node) {
	ro := s.bake(release, games...)
	s.Advance(3 * time.Second)

	_, err := s.Admin().AbortRollout(s.t.Context(), ro.Revision, admin.AbortRequest{})
	must(s.t, err)
	s.Advance(delay)

	for _, n := range nodes {
		must(s.t, s.Stop(n))
		s.Advance(3 * time.Second)
	}
}

// An abort takes the consent back, although the nodes of the major version still run.
func TestAbortedMajorVersionWaitsAgain(t *testing.T) {
	t.Parallel()

	for _, delay := range []time.Duration{0, 300 * time.Millisecond, 3 * time.Second} {
		t.Run(delay.String(), func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				s := newService(t, setup{durable: true, shared: true})
				s.abortAndStop("2.0.0", delay, s.begin(), s.launchMajor())
				must(t, s.Stop(s.waitingAnew()))

				s.Start(s.config("c", "1.0.1", first, second))
				s.expect(2, addresses(games)...)
			})
		})
	}
}

func TestAbortedPatchKeepsTheConsentToAFinalizedVersion(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := newService(t, setup{durable: true, shared: true})
		old, next := s.begin(), s.launchMajor()
		s.finalize(s.bake("2.0.0", games...))
		s.write(write{}, writtenByMajor...)
		must(t, s.Stop(next))

		patch := s.Launch(s.config("c", "2.0.1", major, second))
		s.Advance(3 * time.Second)
		s.abortAndStop("2.0.1", 3*time.Second, old, patch)

		s.waitingAnew()
		s.expect(1, writtenByMajor...)
		s.wantShelved(map[string]uint64{})
	})
}

func TestDamagedRecordOfAWaitIsNoConsent(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const metadataShard, key = 1 << 31, "u"

		s := newService(t, setup{durable: true, shared: true})
		old, next := s.begin(), s.launchMajor()
		must(t, s.Stop(old))
		must(t, s.Stop(next))

		if !s.disks["database"].Damage(metadataShard, []byte(key)) {
			t.Fatal("the store has no record of the wait")
		}

		next = s.waitingAnew()
		if err := next.Ready(t.Context()); err == nil || !strings.Contains(err.Error(), "damaged") {
			t.Fatalf("the readiness is %v, want the damage", err)
		}

		if writes, err := writesOf(t, next.Node, "game/1"); err == nil {
			t.Fatalf("the new release serves game/1, with %d writes", writes)
		}
	})
}
