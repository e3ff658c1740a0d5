package cluster_test

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/cluster"
	"github.com/segue-cluster/segue/internal/base/clock"
)

func TestSuspensionWaitsWhileTheLeaderMayBeAtFault(t *testing.T) {
	t.Parallel()

	const lease = cluster.DefaultLease

	confirmed := errors.New("a witness does not reach it either")

	for name, c := range map[string]struct {
		answer   error
		delay    time.Duration // of each answer
		badLinks bool
		want     time.Duration // the silence before the suspension
	}{
		"a witness confirms the fault":          {answer: confirmed, want: lease},
		"it does so despite the leader's links": {answer: confirmed, badLinks: true, want: lease},
		"the first answer is late":              {answer: confirmed, delay: 5 * lease / 4, want: 3 * lease / 2},
		"no witness confirms it":                {want: 2 * lease},
		"the leader suspects its own links":     {badLinks: true, want: 4 * lease},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				cfg := cluster.Config{
					Keys: keys(t), Lease: lease, FenceAfter: time.Hour, Voters: 3,
					SuspectsOwnLinks: func() bool { return c.badLinks },
					Blame: func(ctx context.Context, _ segue.NodeID, _ segue.Incarnation) error {
						clock.Pause(ctx, c.delay)

						return c.answer
					},
				}
				nodes := simulated(t).voters(t, cfg, cfg, cfg)
				leader, silent := nodes[0], nodes[2]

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
