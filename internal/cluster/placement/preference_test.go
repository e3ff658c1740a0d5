package placement_test

import (
	"slices"
	"testing"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/cluster/placement"
)

func TestHostsInOrderOfPreference(t *testing.T) {
	t.Parallel()

	f := formed(t, 1)
	profiles := map[segue.NodeID]ownership.Profile{
		node(2): {Unchecked: true}, node(3): {Incompatible: "why"}, node(4): {LowMemory: true}, node(5): {Incompatible: "why", LowMemory: true},
	}

	for n := byte(1); n <= 5; n++ {
		f.join(n, "1.0.0")
	}

	for n := byte(1); n <= 5; n++ {
		if got := placement.Hosts(f.table.WithProfiles(profiles), placement.Any); !slices.Equal(got, []segue.NodeID{node(n)}) {
			t.Errorf("Hosts() = %v, want node %d", got, n)
		}

		f.drain(n)
	}
}

func TestBalanceRelievesLowMemory(t *testing.T) {
	t.Parallel()

	f := formed(t, 6)
	f.join(1, "1.0.0")
	f.join(2, "1.0.0")
	f.own(1, 0, 1, 2, 3, 4, 5)

	for _, step := range []struct {
		low  byte
		want int
	}{{2, 0}, {1, 3}, {2, 0}} {
		profiles := map[segue.NodeID]ownership.Profile{node(step.low): {LowMemory: true}}
		f.do(placement.Redirect(f.table.WithProfiles(profiles))...)
		f.do(placement.Balance(f.table.WithProfiles(profiles), placement.Any)...)

		if got := placement.LoadOf(f.table)[node(2)]; got != step.want {
			t.Errorf("with node %d low on memory, node 2 is assigned %d shards, want %d", step.low, got, step.want)
		}
	}
}

func TestRedirectAvoidsASuspendedTarget(t *testing.T) {
	t.Parallel()

	f := formed(t, 1)
	f.join(1, "1.0.0")
	f.join(2, "2.0.0")
	f.join(3, "2.0.0")
	f.own(1, 0)
	f.do(ownership.SetLevel{Level: ownership.LevelSuspend})
	f.rollout("1.0.0", "2.0.0", ownership.Progressing)

	ro, _ := f.table.Active()
	f.do(ownership.Assign{Moves: []ownership.Move{{To: node(2)}}, Cause: ownership.CauseRollout, Rollout: ro.Revision})

	for _, suspended := range []byte{2, 3} { // it waits once no other is left
		f.do(ownership.Suspend{Node: node(suspended), Inc: f.inc(suspended)})
		f.do(placement.Redirect(f.table)...)

		if got := f.assigned(); got[0] != 3 {
			t.Errorf("with node %d suspended, the shard is assigned to node %d, want 3", suspended, got[0])
		}
	}
}
