package cluster_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue/cluster"
	"github.com/segue-cluster/segue/internal/cluster/fitness"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
)

func TestSuspensionWaitsWhileTheLeaderMayBeAtFault(t *testing.T) {
	t.Parallel()

	const lease = cluster.DefaultLease

	for name, c := range map[string]struct {
		delay time.Duration // of each confirmation
		want  time.Duration // the silence before the suspension
	}{
		"a witness confirms the fault": {want: lease},
		"the first answer is late":     {delay: 5 * lease / 4, want: 3 * lease / 2},
		"no witness confirms it":       {delay: time.Hour, want: 2 * lease},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				cfg := cluster.Config{Keys: keys(t), Lease: lease, FenceAfter: time.Hour, Voters: 3}
				nodes := simulated(t).voters(t, cfg, cfg, cfg)
				leader, silent := nodes[0], nodes[2]

				leader.witnessDelay.Store(int64(c.delay))
				silent.crash(t)
				crashed := time.Now()

				poll(t, "the node is suspended", func() bool { m, _ := leader.member(silent.ID()); return m.Suspended })

				if took := time.Since(crashed); (took - c.want).Abs() > lease/4 {
					t.Errorf("the node was suspended after %v, want about %v", took, c.want)
				}
			})
		})
	}
}

func TestFollowerKnowsWhichNodesShareAMachine(t *testing.T) {
	t.Parallel()

	synctest.Test(t, func(t *testing.T) {
		k := keys(t)
		nodes := simulated(t).voters(t,
			cluster.Config{Keys: k, Zone: "1", Machine: "a"}, cluster.Config{Keys: k, Zone: "1", Machine: "a"}, cluster.Config{Keys: k, Zone: "1", Machine: "b"})
		follower := nodes[1]

		for other, want := range map[*running]ownership.Overlap{nodes[0]: ownership.SameMachine, nodes[2]: ownership.SameZone} {
			if err := follower.Greet(t.Context(), other.ID()); err != nil {
				t.Fatal(err)
			}

			follower.Judge(func(_ *fitness.Judge, table *ownership.Table) {
				if got := table.Overlap(follower.ID(), other.ID()); got != want {
					t.Errorf("overlap with %s = %d, want %d", other.name, got, want)
				}
			})
		}
	})
}
