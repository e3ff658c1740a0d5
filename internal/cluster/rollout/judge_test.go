package rollout_test

import (
	"testing"

	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/cluster/rollout"
	"github.com/segue-cluster/segue/internal/cluster/rollout/gate"
)

func TestJudge(t *testing.T) {
	tests := []struct {
		name    string
		phase   ownership.Phase
		verdict gate.Verdict
		at      int64 // the wait between stages began at 10 and lasts 100
		want    ownership.Phase
	}{
		{"a rest that is not over", ownership.Gating, gate.Pass, 109, ownership.Gating},
		{"a rest that is over", ownership.Gating, gate.Pass, 110, ownership.Progressing},
		{"without data it is not over yet", ownership.Gating, gate.NoData, 110, ownership.Gating},
		{"without data for long", ownership.Gating, gate.NoData, 60_110, ownership.Paused},
		{"a failure in a rest", ownership.Gating, gate.Fail, 11, ownership.RollingBack},
		{"a failure while shards move", ownership.Progressing, gate.Fail, 11, ownership.RollingBack},
		{"a failure in a bake", ownership.Baking, gate.Fail, 11, ownership.RollingBack},
		{"a failure while a person decides", ownership.Paused, gate.Fail, 11, ownership.Paused},
		{"a failure when it goes back", ownership.Aborting, gate.Fail, 11, ownership.Aborting},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			s := resting(t, 100)
			s.last().Gates = []string{"errors"}
			s.last().Phase = tt.phase

			if tt.phase == ownership.Gating && len(rollout.Step(s.table, 1<<40)) > 0 {
				t.Fatal("the rollout advances without a judgement")
			}

			for _, cmd := range rollout.Judge(s.table, rollout.Judgement{Revision: 2, Verdict: gate.Fail}, 11) {
				t.Errorf("a judgement of another rollout yields %+v", cmd)
			}

			s.judge(tt.verdict, tt.at)
			if s.last().Phase != tt.want {
				t.Errorf("the rollout is %s, want %s", s.last().Phase, tt.want)
			}
		})
	}
}

// The wait for data may have passed while all nodes were down.
func TestNewLeaderDoesNotPauseForLackOfData(t *testing.T) {
	s := resting(t, 100)
	s.last().Gates = []string{"errors"}

	for _, cmd := range rollout.Judge(s.table, rollout.Judgement{Recent: true}, 1<<40) {
		t.Errorf("a leader that has only just begun to wait yields %+v", cmd)
	}
}

// Without a node of the source release, a failed gate cannot cause a rollback.
func TestJudgeWithoutWayBack(t *testing.T) {
	s := resting(t, 100)
	s.last().Gates = []string{"errors"}
	s.mark(s.table.Shards[3].Owner)

	s.judge(gate.Fail, 11)
	if s.last().Phase != ownership.Gating {
		t.Errorf("the rollout is %s, want %s", s.last().Phase, ownership.Gating)
	}

	s.judge(gate.Fail, 60_110)
	if s.last().Phase != ownership.Paused {
		t.Errorf("the rollout is %s, want %s", s.last().Phase, ownership.Paused)
	}
}
