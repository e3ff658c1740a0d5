package gates

import (
	"testing"

	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/node/internal/core/paired"
)

func TestEndsNeedTheReportOfEveryOwner(t *testing.T) {
	t.Parallel()

	const shards = 32

	ro := &ownership.Rollout{From: "old", To: "new"}
	members := []member{
		{Inc: 1, Release: ro.From, owner: true},
		{Inc: 2, Release: ro.From, owner: true},
		{Inc: 3, Release: ro.To, owner: true},
	}
	none := report{total: reading{ends: endsReading{runs: paired.Reading{"k": {}}}}}

	for name, tt := range map[string]struct {
		second report
		want   int
	}{"all report": {none, 1}, "one is silent": {report{}, 0}} {
		var s endsSampler

		moved, ended := make([]bool, shards), make(paired.Shards, shards/2)

		for second := range 10 {
			for i := range ended {
				moved[i], ended[i] = true, paired.Counts{float64(second)}
			}

			s.moved = [2][]bool{moved, moved}
			next := report{total: reading{ends: endsReading{runs: paired.Reading{"k": {Shards: paired.Shards(nil).Plus(ended)}}}}}
			s.sample(ro, members, []report{none, tt.second, next})
		}

		if got := s.Findings(nil); len(got) != tt.want {
			t.Errorf("%s: got %+v, want %d findings", name, got, tt.want)
		}
	}
}
