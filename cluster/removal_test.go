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
	"github.com/segue-cluster/segue/internal/cluster/membership"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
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

// A new leader has granted no lease yet, but a node that it cannot reach may hold one from its predecessor.
func TestForceLeaveAfterAnElection(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		bed := simulated(t)
		cfg := cluster.Config{Keys: keys(t), Lease: cluster.DefaultLease}
		voters := bed.voters(t, cfg, cfg, cfg)
		cfg.Join = []string{voters[0].GossipAddr()}
		cut := bed.start(t, cfg)
		poll(t, "the fourth node has a lease", cut.Leased)

		bed.network.Partition(cut.host)

		if err := voters[0].TransferLeader(t.Context(), voters[1].ID()); err != nil {
			t.Fatal(err)
		}

		if err := voters[1].ForceLeave(t.Context(), cut.ID()); err != nil {
			t.Fatal(err)
		}

		if cut.Leased() {
			t.Error("the node is fenced and still serves")
		}
	})
}

// Both ends of a handoff, cut off together, acknowledge writes without a lease until they may have been fenced.
func TestForceLeaveDuringAHandoff(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		bed := simulated(t)
		cfg := cluster.Config{Keys: keys(t), Shards: 1, Lease: cluster.DefaultLease}
		voters := bed.voters(t, cfg, cfg, cfg)
		leader := voters[0]
		cfg.Join = []string{leader.GossipAddr()}
		source, target := bed.start(t, cfg), bed.start(t, cfg)
		poll(t, "both ends have leases", func() bool { return source.Leased() && target.Leased() })

		open := func(id segue.SessionID, to *running) {
			s := leader.shards()[0]
			leader.propose(t, ownership.Open{
				Session: id, From: s.Owner, FromInc: s.OwnerInc, To: to.ID(), ToInc: to.Inc(),
				Shards: []ownership.ShardEpoch{{Epoch: s.Epoch}},
			})
		}

		open(1, source)
		leader.propose(t, ownership.Commit{Session: 1, Shards: []ownership.Tally{{}}})
		open(2, target)

		bed.network.Partition(source.host, target.host)
		time.Sleep(2 * cluster.DefaultLease) // both leases expire, but neither node is fenced yet

		for _, end := range []*running{source, target} {
			if err := leader.ForceLeave(t.Context(), end.ID()); !errors.Is(err, segue.ErrRefused) {
				t.Errorf("ForceLeave(%s) = %v, want a refusal", end.name, err)
			}
		}

		bed.network.HealAll()
		poll(t, "both ends have leases again", func() bool { return source.Leased() && target.Leased() })

		// Nodes renew at different times, so one end's lease outlasts the other's.
		for _, end := range []*running{source, target} {
			for _, other := range voters {
				bed.network.Reject(end.host, other.host)
			}

			bed.network.Reject(source.host, target.host) // or the target would relay renewals
			time.Sleep(time.Second)                      // staggers the expiry of the two leases
		}

		// This period includes the second in which only the target has a lease.
		for cut := time.Now(); time.Since(cut) < cluster.DefaultLease; time.Sleep(100 * time.Millisecond) {
			if err := leader.ForceLeave(t.Context(), source.ID()); !errors.Is(err, segue.ErrRefused) {
				t.Fatalf("ForceLeave after %v = %v, want a refusal", time.Since(cut), err)
			}
		}

		target.crash(t)
		bed.network.HealAll()
		poll(t, "the source has a lease again", source.Leased)

		if err := leader.ForceLeave(t.Context(), target.ID()); err != nil {
			t.Error(err)
		}
	})
}
