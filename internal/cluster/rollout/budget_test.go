package rollout_test

import (
	"testing"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/cluster/rollout"
)

// overspent returns a rollout with one unmovable process and a budget of zero.
func overspent(t *testing.T, abort bool) *sim {
	t.Helper()

	s := newSim(t, 4)
	s.join(old, true)
	s.place()
	s.join(next, true)

	cmd, err := rollout.Start(s.table, rollout.Request{
		ID: "r", To: next, Stages: []uint8{50, 100}, Budget: ownership.Budget{Set: true, Abort: abort},
	}, 1)
	if err != nil {
		t.Fatal(err)
	}

	s.must(cmd)
	s.step(1)
	s.carry(0, "hold")
	s.step(1)

	return s
}

func TestBudgetPauses(t *testing.T) {
	s := overspent(t, false)
	s.wantPhase(ownership.Paused, "1 processes could not move (limit 0): campaign/x: transformer failed")

	if s.wants() {
		t.Error("a paused rollout advances")
	}

	cmd, err := rollout.Resume(s.table, 1, 2)
	if err != nil {
		t.Fatal(err)
	}

	s.must(cmd)

	_, err = rollout.Resume(s.table, 1, 2)
	wantError(t, err, segue.ErrRefused, "progressing, not paused")
	_, err = rollout.Resume(s.table, 2, 2)
	wantError(t, err, segue.ErrNotFound, "rollout 2 does not exist")

	for range 4 { // the quarantined process is now accepted
		s.carryAll()
		s.step(2)
	}

	s.wantPhase(ownership.Completed, "1 shards are held on")
}

func TestBudgetAborts(t *testing.T) {
	s := overspent(t, true)
	s.wantPhase(ownership.RollingBack, "campaign/x")

	for range 3 {
		s.step(1)
		s.carryAll()
	}

	s.wantPhase(ownership.RolledBack, "campaign/x")
}
