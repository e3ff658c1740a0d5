package rollout_test

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/cluster/placement"
	"github.com/segue-cluster/segue/internal/cluster/rollout"
)

// The forecast matches the actual rollout, and does not change the table.
func TestForecast(t *testing.T) {
	s := newSim(t, 20)
	s.join(old, true)
	s.join(old, true)
	s.place()
	s.join(next, true)
	s.join(next, true)
	s.join(next, true)

	before := s.table.Clone()

	legs, err := rollout.Forecast(s.table, rollout.Request{ID: "plan", To: next})
	if err != nil {
		t.Fatalf("Forecast() = %v", err)
	}

	if diff := differ(before, s.table); diff != "" {
		t.Fatalf("Forecast() changed the table (-before +after):\n%s", diff)
	}

	want := map[segue.ShardID]segue.NodeID{}
	sizes := []int{}

	for i, leg := range legs {
		sizes = append(sizes, len(leg.Moves))

		if leg.Percent != rollout.DefaultStages()[i] {
			t.Errorf("leg %d reaches %d %%, want %d", i, leg.Percent, rollout.DefaultStages()[i])
		}

		for _, m := range leg.Moves {
			want[m.Shard] = m.To
		}
	}

	if diff := cmp.Diff([]int{1, 9, 10}, sizes); diff != "" {
		t.Errorf("shards by stage (-want +got):\n%s", diff)
	}

	s.begin(next)

	for range 10 {
		s.step(1)
		s.carryAll()
	}

	got := map[segue.ShardID]segue.NodeID{}
	for i, row := range s.table.Shards {
		got[segue.ShardID(i)] = row.Owner
	}

	if diff := cmp.Diff(got, want); diff != "" {
		t.Errorf("owners (-actual +forecast):\n%s", diff)
	}
}

// Shards that wait for an outside event are omitted, and the forecast still terminates.
func TestForecastWithADeadOwner(t *testing.T) {
	s := newSim(t, 8)
	s.join(old, true)
	dead := s.join(old, true)
	s.place()
	s.join(next, true)
	s.must(ownership.Fence{Node: dead, Inc: s.table.Members[dead].Inc})

	legs, err := rollout.Forecast(s.table, rollout.Request{ID: "plan", To: next, Stages: []uint8{100}})
	if err != nil || len(legs) != 1 || len(legs[0].Moves) != 4 {
		t.Errorf("Forecast() = %+v, %v, want the 4 shards of the live owner", legs, err)
	}

	_, err = rollout.Forecast(s.table, rollout.Request{ID: "plan", To: old})
	wantError(t, err, segue.ErrRefused, "already owns every shard")
}

func TestForecastDuringADrain(t *testing.T) {
	s := newSim(t, 8)
	leaving := s.join(old, true)
	s.place()
	s.join(old, true)
	s.must(ownership.Drain{Node: leaving, Inc: s.table.Members[leaving].Inc, On: true})

	for _, cmd := range placement.Drain(s.table, leaving) {
		s.must(cmd)
	}

	s.join(next, true)

	legs, err := rollout.Forecast(s.table, rollout.Request{ID: "plan", To: next, Stages: []uint8{100}})
	if err != nil || len(legs) != 1 || len(legs[0].Moves) != 8 {
		t.Errorf("Forecast() = %+v, %v, want all 8 shards", legs, err)
	}
}
