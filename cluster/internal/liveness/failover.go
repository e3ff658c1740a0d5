package liveness

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/cluster/internal/local"
	"github.com/segue-cluster/segue/internal/base/clock"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/cluster/voters"
	"github.com/segue-cluster/segue/internal/shard/notes"
)

// declareEvery is the interval at which a node whose [local.Config].FailoverAfter differs from the lease checks that its
// announced failover time is current.
const declareEvery = 500 * time.Millisecond

// In a cluster larger than maxDeclarers, a node cannot announce its own failover time. The table has room for two notes
// for each of [ownership.MaxMembers] members, and a node on a shared store already uses both.
const maxDeclarers = ownership.MaxMembers / 2

// A declarer publishes this node's [local.Config].FailoverAfter in the note [notes.Failover].
//
// A leader that lacks the note waits for Config.Lease. A node therefore never lengthens its own lease, and it shortens the
// lease before it announces a shorter wait.
type declarer struct{ *Subsystem }

// run keeps the note current until ctx is done.
func (d declarer) run(ctx context.Context) {
	for d.cfg.FailoverAfter != d.cfg.Lease && clock.Pause(ctx, declareEvery) {
		if !d.local.Leased() || d.local.Stop.Load().Announced() {
			continue
		}

		if err := d.declare(ctx); err != nil {
			d.cfg.Logger.DebugContext(ctx, "failed to declare the failover time", "err", err)
		}
	}
}

func (d declarer) declare(ctx context.Context) error {
	var members int

	d.local.Machine.View(func(t *ownership.Table) { members = len(t.Members) })

	if members > maxDeclarers {
		return fmt.Errorf("the cluster has more than %d nodes: %w", maxDeclarers, segue.ErrRefused)
	}

	// The lease must outlast an election, so it is at least as long as every voter's FailoverAfter.
	if length := max(d.cfg.FailoverAfter, d.slowestVoter()); length < d.local.Holder.Length() {
		d.local.Holder.Shorten(length)
		d.cfg.Logger.InfoContext(ctx, "shortened the lease", "lease", length)
	}

	ctx, cancel := d.local.WithCommits(ctx, local.AskTimeout, 2)
	defer cancel()

	times := notes.FailoverTimes{Setting: d.cfg.FailoverAfter, Wait: max(d.cfg.FailoverAfter, d.local.Holder.Length())}

	return notes.Failover.Of(d.local.Inc()).Set(ctx, d.local, times)
}

// slowestVoter returns the longest FailoverAfter among the voters. While the cluster has fewer voters than it wants,
// any member may become one.
func (d declarer) slowestVoter() (longest time.Duration) {
	ids := d.local.VoterIDs()

	d.local.Machine.View(func(t *ownership.Table) {
		if len(ids) < voters.Wanted(t, d.cfg.GrowVoters) {
			ids = slices.DeleteFunc(local.SortedIDs(t.Members), func(id segue.NodeID) bool { return t.Members[id].Fenced })
		}

		for _, id := range ids {
			longest = max(longest, cmp.Or(notes.Failover.Of(t.Members[id].Inc).Read(t).Value.Setting, d.cfg.Lease))
		}
	})

	return cmp.Or(longest, d.cfg.Lease)
}

// DeclaredWaits returns, for each live member that has announced a failover time, how long it must be silent before the
// leader may suspend it.
func DeclaredWaits(t *ownership.Table) map[segue.Incarnation]time.Duration {
	waits := map[segue.Incarnation]time.Duration{}

	for _, m := range t.Members {
		if wait := notes.Failover.Of(m.Inc).Read(t).Value.Wait; wait > 0 && !m.Fenced {
			waits[m.Inc] = wait
		}
	}

	return waits
}
