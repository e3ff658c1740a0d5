package cluster_test

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/cluster"
	"github.com/segue-cluster/segue/cluster/membership"
)

// A node that was fenced during a partition receives no more log entries. It learns of the fence by asking, and
// exits.
func TestGivenUpWhileCutOff(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		bed := simulated(t)
		leader, cut := bed.pair(t, cluster.Config{FenceAfter: 5 * time.Second})
		id := cut.ID()

		poll(t, "it has a lease", func() bool {
			m := at(leader, id)

			return m.Lease != nil && m.Lease.Runs
		})

		bed.network.Partition(cut.host)

		poll(t, "the leader does not hear it", func() bool {
			m := at(leader, id)

			return m.Lease != nil && !m.Lease.Runs && len(m.Flags) > 0
		})
		poll(t, "it is out of raft", func() bool {
			m := at(leader, id)

			return m.Fenced && m.Raft == membership.RoleNone
		})

		time.Sleep(time.Minute) // Raft stops sending the entry that fenced it
		bed.network.Expire()
		bed.network.HealAll()

		if err := ending(t, cut.fatal); !errors.Is(err, segue.ErrFenced) || !strings.Contains(err.Error(), "fenced by the cluster while it was partitioned") {
			t.Errorf("the node ended with %v, want that it was fenced", err)
		}
	})
}

// at returns what a node sees of another one.
func at(r *running, id segue.NodeID) membership.Member {
	for _, m := range r.Survey(context.Background()) {
		if m.Node == id {
			return m
		}
	}

	return membership.Member{}
}

// A live node cannot be forced out through any node. An unresponsive one can, long before it would be fenced, and
// is then removed.
func TestForceLeave(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		bed := simulated(t)
		k := keys(t)
		leader := bed.found(t, cluster.Config{Keys: k, FenceAfter: time.Hour})
		other := bed.start(t, cluster.Config{Keys: k, Join: []string{leader.GossipAddr()}, FenceAfter: time.Hour})
		poll(t, "the other node has a lease", other.Leased)

		cut := bed.start(t, cluster.Config{Keys: k, Join: []string{leader.GossipAddr()}})
		id := cut.ID()

		poll(t, "the third node has a lease", func() bool {
			m := at(other, id)

			return m.Lease != nil && m.Lease.Runs
		})

		ctx, cancel := context.WithTimeout(t.Context(), soon)
		defer cancel()

		if err := other.ForceLeave(ctx, id); !errors.Is(err, segue.ErrRefused) || !strings.Contains(err.Error(), "is alive") {
			t.Errorf("ForceLeave of a node that lives = %v, want a refusal", err)
		}

		cut.host.Freeze()

		poll(t, "its lease ends", func() bool {
			m := at(other, id)

			return m.Lease != nil && !m.Lease.Runs
		})

		if err := other.ForceLeave(ctx, id); err != nil {
			t.Errorf("ForceLeave of a node that stands still = %v", err)
		}

		poll(t, "it is forgotten", func() bool {
			_, known := other.member(id)

			return !known
		})

		if err := other.ForceLeave(ctx, id); !errors.Is(err, segue.ErrNotFound) {
			t.Errorf("ForceLeave of a node that is forgotten = %v, want %v", err, segue.ErrNotFound)
		}
	})
}
