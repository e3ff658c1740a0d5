package rollout_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/cluster/rollout"
	"github.com/segue-cluster/segue/internal/shard/notes"
)

func setNote[V any](s *sim, key notes.Key[V], value V) {
	cmds, err := key.Read(s.table).Commands(value)
	if err != nil {
		s.t.Fatalf("Commands() = %v", err)
	}

	for _, cmd := range cmds {
		s.apply(cmd)
	}
}

// ordered starts a rollout of 4 shards at time 0, with the requested stages 50 and 100 and a wait of 10 s.
func ordered(t *testing.T, first admin.First) (s *sim, target segue.NodeID) {
	t.Helper()

	s = newSim(t, 4)
	s.join(old, true)
	s.place()
	target = s.join(next, true)

	o := notes.Ordering{
		Request: "r", Adds: true, Order: &admin.Order{First: first}, Added: 1,
		Stages: []notes.Stage{{Shards: 50}, {Shards: 100, Clients: 50}, {Shards: 100, Clients: 100}},
	}
	if first == admin.ClientsFirst {
		o.Adds, o.Removes = false, true
		o.Stages = []notes.Stage{{Clients: 50}, {Shards: 50, Clients: 100}, {Shards: 100, Clients: 100}}
	}

	setNote(s, notes.Order.Of(1), o)
	s.must(ownership.RolloutStart{Request: "r", From: old, To: next, Stages: []uint8{50, 99, 100}, StageTime: 10_000})

	return s, target
}

// trace runs the rollout for some seconds, and lists each change of its shards and clients on the target release.
func (s *sim) trace(from, to int64) (list []string) {
	last := ""

	for second := from; second <= to; second++ {
		for i := range 8 {
			at := fmt.Sprintf("%d/%d%%", rollout.ShareOf(s.table, next).At, rollout.ClientShare(s.table, &s.table.Rollouts[0]))
			if at != last {
				list, last = append(list, fmt.Sprintf("%ds %s", second, at)), at
			}

			if i%2 == 0 {
				s.step(second * 1000)
			} else {
				s.carryAll()
			}
		}
	}

	return list
}

func TestOrderAndItsReverse(t *testing.T) {
	t.Parallel()

	for first, want := range map[admin.First][2][]string{
		admin.ShardsFirst: {
			{"0s 0/0%", "0s 2/0%", "5s 4/50%", "10s 4/100%"},
			{"7s 4/0%", "8s 0/0%"},
		},
		admin.ClientsFirst: {
			{"0s 0/50%", "5s 0/100%", "6s 2/100%", "11s 4/100%"},
			{"7s 2/100%", "7s 0/100%", "7s 0/0%"},
		},
	} {
		s, _ := ordered(t, first)
		if got := s.trace(0, 20); !slices.Equal(got, want[0]) {
			t.Errorf("%s first: %q, want %q", first, got, want[0])
		}

		s, _ = ordered(t, first)
		s.trace(0, 6)

		cmd, err := rollout.Abort(s.table, 1, "why", 7000)
		if err != nil {
			t.Fatal(err)
		}

		s.must(cmd)

		if got := s.trace(7, 20); !slices.Equal(got, want[1]) {
			t.Errorf("rollback with %s first: %q, want %q", first, got, want[1])
		}
	}
}

func TestNeededShardMovesAheadWithoutDelayingItsStage(t *testing.T) {
	t.Parallel()

	s, target := ordered(t, admin.ShardsFirst)
	s.trace(0, 1)

	needed := segue.ShardID(slices.IndexFunc(s.table.Shards, func(row ownership.Shard) bool { return row.Owner != target }))
	setNote(s, notes.Needed.Of(1), []segue.ShardID{needed})

	s.table.Profiles = map[segue.NodeID]ownership.Profile{target: {LowMemory: true}}
	s.step(2000)

	if !s.table.Shards[needed].Assigned.IsZero() {
		t.Error("a node that is short of memory got a shard ahead of its stage")
	}

	s.table.Profiles = nil
	s.step(2000)

	if s.table.Shards[needed].Assigned != target || rollout.ShareOf(s.table, next).Moving != 1 {
		t.Fatalf("the shards are %+v, want only shard %d on its way", s.table.Shards, needed)
	}

	s.step(5000)

	if s.table.Rollouts[0].Stage != 1 {
		t.Errorf("the rollout is %+v, want its next stage", s.table.Rollouts[0])
	}
}

func TestStageOfClientsRollsBackWithoutItsNodes(t *testing.T) {
	t.Parallel()

	s, target := ordered(t, admin.ClientsFirst)
	s.trace(0, 1)
	s.must(ownership.Leave{Node: target, Inc: s.table.Members[target].Inc})
	s.trace(2, 2)

	if ro := &s.table.Rollouts[0]; ro.Phase != ownership.RolledBack || ro.Ending != ownership.Deserted || ro.Ledger.Restarts > 0 {
		t.Errorf("the rollout is %+v, want it withdrawn", ro)
	}
}
