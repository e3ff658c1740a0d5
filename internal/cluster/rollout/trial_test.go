package rollout_test

import (
	"testing"

	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/cluster/placement"
	"github.com/segue-cluster/segue/internal/cluster/rollout"
	"github.com/segue-cluster/segue/internal/shard/notes"
)

func bakingAutomatically(t *testing.T) *sim {
	t.Helper()

	return bakingAs(t, ownership.Automatic{Revision: 1, Replicas: 2}.RequestID(next))
}

// wantTrialAt takes all steps that are due at a time, and checks whether the completed rollout still has its mirrors.
func (s *sim) wantTrialAt(now int64, want bool) {
	s.t.Helper()

	for range 5 {
		for _, cmd := range rollout.Step(s.table, now) {
			s.table.Apply(s.table.Index+1, cmd)
		}
	}

	s.wantPhase(ownership.Completed, "")

	mirrors := 0
	if want {
		mirrors = len(s.table.Shards)
	}

	if _, got := placement.ExtendedTrial(s.table); got != want || s.mirrors() != mirrors {
		s.t.Fatalf("at %d ms: on trial = %v with %d mirrors, want %v with %d", now, got, s.mirrors(), want, mirrors)
	}
}

func TestTrialEndsTenMinutesAfterTheLastMove(t *testing.T) {
	s := bakingAutomatically(t)
	s.wantTrialAt(110, true)
	s.wantTrialAt(600_009, true)
	s.wantTrialAt(600_010, false)
}

func TestTrialHasNoTimeLimitAfterAFailover(t *testing.T) {
	s := bakingAutomatically(t)
	s.wantTrialAt(110, true)

	mirror := s.table.Members[s.table.Shards[0].Mirror.Node]
	s.table.Shards[0] = ownership.Shard{Owner: mirror.Node, OwnerInc: mirror.Inc}

	if cmds := rollout.Step(s.table, 2*rollout.MaxTrial); len(cmds) > 0 {
		t.Errorf("the trial ends with %+v", cmds)
	}
}

func TestTrialEndsWithTheOldRelease(t *testing.T) {
	s := bakingAutomatically(t)
	s.wantTrialAt(110, true)

	for _, id := range placement.Eligible(s.table, placement.OfRelease(old)) {
		s.table.Apply(s.table.Index+1, ownership.Drain{Node: id, Inc: s.table.Members[id].Inc, On: true})
	}

	s.wantTrialAt(120, false)
}

func TestManualTrialEndsWithTheBake(t *testing.T) { baking(t).wantTrialAt(110, false) }

func TestTrialOfAMajorVersionEndsWithTheBake(t *testing.T) {
	s := bakingAutomatically(t)

	consent, err := notes.Restarts.Read(s.table).Commands(map[string]notes.Restart{"game": {Revision: 1, Release: next, From: 1, To: 2}})
	if err != nil {
		t.Fatal(err)
	}

	s.table.Apply(s.table.Index+1, consent[0])
	s.wantTrialAt(110, false)

	if rollout.CanFallBack(s.table, &s.table.Rollouts[0]) {
		t.Error("the retired release counts as a fallback")
	}
}
