//go:build scenarios || simulation

package rollout_test

import (
	"bytes"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/node"
	"github.com/segue-cluster/segue/seguemap"
	"github.com/segue-cluster/segue/seguetest"
)

func eachSetup(t *testing.T, onlyDurable bool, test func(*testing.T, *service)) {
	t.Helper()

	for name, s := range map[string]setup{
		"memory":   {},
		"embedded": {durable: true, passive: true, mirrors: 1},
		"shared":   {durable: true, passive: true, shared: true},
	} {
		if s.durable || !onlyDurable {
			t.Run(name, func(t *testing.T) {
				t.Parallel()
				synctest.Test(t, func(t *testing.T) { test(t, newService(t, s)) })
			})
		}
	}
}

// begin starts the first release, and writes twice to every process. One of each sectioned kind is
// large enough for chunks. A move then leaves the others packed in blocks, or passive.
func (s *service) begin() *seguetest.Node {
	founder := s.Start(s.config("founder", "1.0.0", first, first))

	for _, address := range append(addresses(games), addresses(accounts)...) {
		m := write{}
		if strings.HasSuffix(address, "/1") {
			m.Size = 80 << 10
		}

		s.write(m, address, address)
	}

	old := s.Start(s.config("a", "1.0.0", first, first))
	must(s.t, s.Stop(founder))
	s.Advance(3 * time.Second)

	return old
}

func (s *service) launchMajor() *seguetest.Node {
	next := s.Launch(s.config("b", "2.0.0", major, second))
	s.Advance(3 * time.Second)
	refused(s.t, next.Ready(s.t.Context()), "--accept-restart")

	return next
}

func TestMajorVersionByRestart(t *testing.T) {
	t.Parallel()
	eachSetup(t, false, func(t *testing.T, s *service) {
		t.Helper()

		old := s.begin()
		s.write(write{After: 10 * time.Second}, "game/1")
		s.write(write{Fail: "game/2"}, "account/sender")
		s.Advance(time.Second)
		must(t, s.Stop(old))

		s.Start(s.config("a", "2.0.0", major, second))
		s.expect(0, addresses(games)...)
		s.expect(2, addresses(accounts)...)
		s.write(write{}, "game/1", "board/1")
		s.Advance(15 * time.Second)
		s.expect(1, "game/1", "board/1")
		s.awaitKeys("board", 1)

		dead, err := s.Admin().DeadLetters(t.Context(), "")
		if err != nil || len(dead.Letters) != 1 || dead.Letters[0].To != "game/2" {
			t.Errorf("dead letters are %+v, want the message that game/2 was to retry: %v", dead, err)
		}
	})
}

func TestMajorVersionByRollout(t *testing.T) {
	t.Parallel()
	eachSetup(t, false, func(t *testing.T, s *service) {
		t.Helper()

		old, next := s.begin(), s.launchMajor()

		_, err := s.Admin().StartRollout(t.Context(), admin.StartRequest{To: "2.0.0", AcceptRestart: []string{"game", "bord"}})
		refused(t, err, "--accept-restart board")
		refused(t, err, `names "bord"`)

		plan, err := s.Admin().Plan(t.Context(), admin.PlanRequest{To: "2.0.0", AcceptRestart: games})
		if err != nil || !plan.Ready || plan.Sample.Result != admin.RehearsalPassed ||
			!strings.Contains(fmt.Sprint(plan.Warnings), fmt.Sprintf("ends %d processes of kind game", keys)) {
			t.Fatalf("the plan is %+v: %v", plan, err)
		}

		if r, err := s.Admin().Rehearse(t.Context(), admin.RehearsalRequest{To: "2.0.0"}, nil); err != nil || r.Result != admin.RehearsalPassed {
			t.Fatalf("the rehearsal is %+v: %v", r, err)
		}

		ro := s.bake("2.0.0", games...)
		s.WaitReady(next)
		s.expect(0, addresses(games)...)
		s.write(write{}, "game/1", "board/1", "board/new", "board/1", "board/1")
		s.finalize(ro)

		_, err = s.Admin().UndoRollout(t.Context(), admin.UndoRequest{})
		refused(t, err, "discards the state")

		must(t, s.Stop(old))
		s.awaitKeys("game", 1)
		s.awaitKeys("board", 2)
		s.write(write{}, "board/1")

		// The next release has no trace of the first.
		must(t, s.Stop(next))
		s.Start(s.config("b", "2.1.0", history{oldest: 2, head: 2}, second))
		s.expect(0, "game/0", "board/0")
		s.expect(1, "game/1", "board/new")
		s.expect(4, "board/1")
		s.expect(2, addresses(accounts)...)
	})
}

// After the rollout, an old node stands in for a crashed new one. The new one needs no second consent to return.
func TestMajorVersionReturnsAfterACrash(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := newService(t, setup{durable: true, shared: true})
		old, next := s.begin(), s.launchMajor()

		s.finalize(s.bake("2.0.0", games...))
		s.write(write{}, "game/1")
		s.Kill(next)
		s.Advance(5 * time.Minute)

		s.Start(s.config("b", "2.0.0", major, second))
		must(t, s.Stop(old))
		s.expect(0, "game/0")
		s.expect(1, "game/1")
		s.expect(2, addresses(accounts)...)
	})
}

func TestUndoOfMajorVersion(t *testing.T) {
	t.Parallel()
	eachSetup(t, false, func(t *testing.T, s *service) {
		t.Helper()

		old, next := s.begin(), s.launchMajor()
		s.write(write{After: 10 * time.Second}, "game/timer")

		s.bake("2.0.0", games...)
		s.write(write{}, "game/1", "board/1", "game/new", "board/new", "game/2", "account/new")

		_, err := s.Admin().DeleteProcesses(t.Context(), admin.DeleteRequest{Process: "game/2"})
		must(t, err)
		s.Advance(12 * time.Second)
		s.expect(0, "game/timer")

		s.Undo()
		s.Advance(time.Second)
		s.expect(2, append(addresses(games), "game/timer")...)
		s.expect(0, "game/new", "board/new")
		s.expect(1, "account/new")
		s.write(write{}, addresses(games)...)

		// While both releases run, each keeps its own processes.
		s.bake("2.0.0", games...)
		s.expect(1, "game/1", "board/1", "game/new", "board/new")
		s.Undo()

		must(t, s.Stop(next))
		s.awaitKeys("board", keys)
		must(t, s.Stop(old))
		s.Start(s.config("a", "1.0.0", first, first))
		s.expect(3, addresses(games)...)
	})
}

// Stopping the old nodes is no consent.
func TestWaitingMajorVersionDiscardsNothing(t *testing.T) {
	t.Parallel()
	eachSetup(t, false, func(t *testing.T, s *service) {
		t.Helper()

		old, next := s.begin(), s.launchMajor()

		_, err := s.Admin().AllowRelease(t.Context(), "2.0.0")
		must(t, err)
		s.WaitReady(next)
		must(t, s.Stop(old))
		s.Advance(15 * time.Second)

		_, err = writesOf(t, next.Node, "game/1")
		refused(t, err, "parked")
		refused(t, err, "its state is safe")

		s.Start(s.config("c", "1.0.0", first, first))
		s.Advance(5 * time.Second)
		s.expect(2, addresses(games)...)
	})
}

func TestRestoreAcrossMajorVersion(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var file bytes.Buffer

		s := newService(t, setup{})
		old := s.begin()

		_, err := s.Admin().Backup(t.Context(), &file, nil)
		must(t, err)
		must(t, s.Stop(old))

		s.Start(s.config("b", "2.0.0", major, second))

		result, err := s.Admin().Restore(t.Context(), bytes.NewReader(file.Bytes()), int64(file.Len()), admin.RestoreOptions{}, nil)
		if err != nil || result.Ended != 2*keys {
			t.Fatalf("the restore is %+v: %v", result, err)
		}

		s.expect(0, addresses(games)...)
		s.expect(2, addresses(accounts)...)
		s.awaitKeys("board", 0)
		s.write(write{}, "game/1")

		one := admin.RestoreOptions{Select: &admin.RestoreSelection{Keys: []string{"game/1"}}}
		_, err = s.Admin().Restore(t.Context(), bytes.NewReader(file.Bytes()), int64(file.Len()), one, nil)
		refused(t, err, "a Restart step discards")
		s.expect(1, "game/1")
	})
}

func TestMajorVersionOfMap(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		before := seguemap.MustDefine[head]("users", 1)
		after := seguemap.MustDefine[plainState]("users", 2, schema.Was[head](1), schema.Restart(1, "Users sign up again."))

		s := newService(t, setup{})
		old := before.Open(s.Start(node.Config{Kinds: []node.Kind{before.Kind()}}).Node)
		must(t, old.Put(t.Context(), "ada", head{Writes: 7}))

		next := after.Open(s.Launch(node.Config{Release: "2.0.0", Kinds: []node.Kind{after.Kind()}}).Node)
		s.Advance(3 * time.Second)
		s.bake("2.0.0", "users")

		if got, found, err := next.Get(t.Context(), "ada"); found || err != nil {
			t.Fatalf("the new release has %+v: %v", got, err)
		}

		must(t, next.Put(t.Context(), "ada", plainState{Note: "new"}))
		s.Undo()

		if got, _, err := old.Get(t.Context(), "ada"); got.Writes != 7 || err != nil {
			t.Fatalf("after the undo, the old release has %+v: %v", got, err)
		}
	})
}

func TestAutomaticRolloutWaitsForConsent(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := newService(t, setup{})
		s.begin()

		cfg := s.config("b", "2.0.0", major, second)
		cfg.AutoRollout = true
		next := s.Launch(cfg)

		s.Advance(30 * time.Second)
		refused(t, next.Ready(t.Context()), "--accept-restart")
		s.expect(2, addresses(games)...)

		s.finalize(s.bake("2.0.0", games...))
		s.WaitReady(next)
		s.expect(0, addresses(games)...)
	})
}
