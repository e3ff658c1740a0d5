package rollout_test

import (
	"strings"
	"testing"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/cluster/rollout"
)

// resting returns a rollout of 4 shards that completed its first stage, of 2 shards, at time 10.
func resting(t *testing.T, stageTime int64) *sim {
	t.Helper()

	s := newSim(t, 4)
	s.join(old, true)
	s.place()
	s.join(next, true)
	s.join(next, true)

	cmd, err := rollout.Start(s.table, rollout.Request{ID: "r", To: next, Stages: []uint8{50, 100}, StageTime: stageTime}, 1)
	if err != nil {
		t.Fatal(err)
	}

	s.must(cmd)
	s.step(2)
	s.carryAll()
	s.step(10)

	return s
}

func (s *sim) mustResume(now int64) {
	s.t.Helper()

	cmd, err := rollout.Resume(s.table, 1, now)
	if err != nil {
		s.t.Fatalf("Resume() = %v", err)
	}

	s.must(cmd)
}

// goOn advances the rollout without an operator.
func (s *sim) goOn(now int64) {
	for range 3 {
		s.step(now)
		s.carryAll()
	}
}

func TestStageTime(t *testing.T) {
	s := resting(t, 100)
	s.wantPhase(ownership.Gating, "reached 50%; continuing to 100% at 1970-01-01 00:00:00 UTC")

	s.step(109)
	if s.last().Phase != ownership.Gating {
		t.Errorf("the wait between stages ended early: %s", s.last().Phase)
	}

	s.wantShare(next, 2, 0, 0)
	s.step(110)
	s.wantPhase(ownership.Progressing, "")
	s.goOn(111)
	s.wantPhase(ownership.Completed, "") // there is no wait after the last stage
}

func TestResumeEndsARest(t *testing.T) {
	s := resting(t, 100)
	s.mustResume(11)
	s.goOn(12)
	s.wantPhase(ownership.Completed, "")
}

// An operator can skip the remaining stages at any point of the rollout.
func TestPromote(t *testing.T) {
	for _, from := range []ownership.Phase{ownership.Progressing, ownership.Gating, ownership.Paused} {
		s := newSim(t, 4)
		s.join(old, true)
		s.place()
		s.join(next, true)

		stageTime := int64(100)
		if from == ownership.Paused {
			stageTime = ownership.StageHold
		}

		cmd, err := rollout.Start(s.table, rollout.Request{ID: "r", To: next, Stages: []uint8{25, 50, 75, 100}, StageTime: stageTime}, 1)
		if err != nil {
			t.Fatal(err)
		}

		s.must(cmd)
		s.step(2)

		if from != ownership.Progressing {
			s.carryAll()
			s.step(3)
		}

		if got := s.last().Phase; got != from {
			t.Fatalf("the rollout is %s, want %s", got, from)
		}

		promote, err := rollout.Promote(s.table, 1, 4)
		if err != nil {
			t.Fatalf("Promote() of a rollout that is %s = %v", from, err)
		}

		s.must(promote)
		s.goOn(5)
		s.wantPhase(ownership.Completed, "")
		s.wantShare(next, 4, 0, 0)
	}

	_, err := rollout.Promote(baking(t).table, 1, 5)
	wantError(t, err, segue.ErrRefused, "use finalize")
}

func TestStageHold(t *testing.T) {
	s := resting(t, ownership.StageHold)
	s.wantPhase(ownership.Paused, "reached 50%; resume to continue to 100%")

	if s.wants() {
		t.Error("a rollout that waits for an operator advances")
	}

	s.mustResume(11)
	s.goOn(12)
	s.wantPhase(ownership.Completed, "")
}

// If a node's death takes the release below a stage's share, the stage and its wait start again.
func TestDeathInARest(t *testing.T) {
	s := resting(t, 100)
	s.fence(s.hosts(next)[0])
	s.succeedAll()

	if rollout.ShareOf(s.table, next).At == 2 {
		for i := range s.table.Shards { // simulates a failover to the mirrors
			s.must(ownership.Assign{Moves: []ownership.Move{{Shard: segue.ShardID(i), To: s.hosts(old)[0]}}, Cause: ownership.CauseOperator})
		}

		s.carryAll()
	}

	s.step(50)
	s.wantPhase(ownership.Progressing, "left the release during the wait")
	s.step(51)
	s.carryAll()
	s.step(60)
	s.wantPhase(ownership.Gating, "reached 50%")
	s.step(110)
	s.wantPhase(ownership.Gating, "reached 50%")
	s.step(160)
	s.wantPhase(ownership.Progressing, "")
}

// After a pause, moves in progress complete and no new ones start.
func TestPause(t *testing.T) {
	s := cluster(t, 4, 1, 1, 50, 100)
	s.step(1)

	for range 2 { // the second changes nothing
		cmd, err := rollout.Pause(s.table, 1, "paused by me: looks odd", 2)
		if err != nil {
			t.Fatal(err)
		}

		s.must(cmd)
	}

	s.goOn(3)
	s.wantPhase(ownership.Paused, "paused by me: looks odd")
	s.wantShare(next, 2, 0, 0)

	s.mustResume(4)
	s.goOn(5)
	s.wantPhase(ownership.Completed, "")
}

func TestPauseRefuses(t *testing.T) {
	pause := func(s *sim, revision segue.Revision, want error, says string) {
		t.Helper()

		_, err := rollout.Pause(s.table, revision, "", 1)
		wantError(t, err, want, says)
	}

	s := cluster(t, 4, 1, 1, 100)
	pause(s, 2, segue.ErrNotFound, "rollout 2 does not exist")
	s.abort(1)
	pause(s, 1, segue.ErrRefused, "aborting, and a rollback cannot be paused")
	s.step(1)
	s.step(1)
	pause(s, 1, segue.ErrRefused, "has ended as rolled_back")
	pause(baking(t), 1, segue.ErrRefused, "is baking and all shards have moved; use undo")
}

// Aborting a paused rollout returns the shards that it has moved.
func TestAbortOfAPause(t *testing.T) {
	s := resting(t, ownership.StageHold)
	s.abort(11)
	s.goOn(12)
	s.wantPhase(ownership.RolledBack, "too slow")
	s.wantShare(old, 4, 0, 0)
}

// A repeated resume does not end the rollout's next wait.
func TestResumeTwice(t *testing.T) {
	s := newSim(t, 4)
	s.join(old, true)
	s.place()
	s.join(next, true)

	cmd, err := rollout.Start(s.table, rollout.Request{ID: "r", To: next, Stages: []uint8{25, 50, 100}, StageTime: ownership.StageHold}, 1)
	if err != nil {
		t.Fatal(err)
	}

	s.must(cmd)
	s.goOn(2)
	s.wantPhase(ownership.Paused, "reached 25%")

	for _, at := range []string{"50%", "50%"} {
		cmd, err := rollout.Resume(s.table, 1, 3)
		if err != nil {
			t.Fatal(err)
		}

		cmd.Request = "once"
		s.must(cmd)
		s.goOn(4)
		s.wantPhase(ownership.Paused, "reached "+at)
	}
}

// Resuming from an unrelated pause does not renew a budget that is not exceeded.
func TestResumeKeepsTheBudget(t *testing.T) {
	s := cluster(t, 4, 1, 1, 50, 100)
	ro := s.last()
	ro.Budget = ownership.Budget{Set: true, Most: 1}
	s.step(1)
	s.carry(0, "hold")

	cmd, err := rollout.Pause(s.table, 1, "", 2)
	if err != nil {
		t.Fatal(err)
	}

	s.must(cmd)
	s.mustResume(3)

	if ro.Budget.Spent != 0 {
		t.Errorf("%d processes were accepted, want none", ro.Budget.Spent)
	}
}

func TestStageTimeRefuses(t *testing.T) {
	s := newSim(t, 4)

	for _, ms := range []int64{-2, rollout.MaxStageTime + 1} {
		_, err := rollout.Start(s.table, rollout.Request{ID: "r", To: next, StageTime: ms}, 1)
		wantError(t, err, segue.ErrBadRequest, "must be between 0 and one week")
		if strings.Contains(err.Error(), "\n") {
			t.Errorf("unexpected additional errors: %v", err)
		}
	}
}
