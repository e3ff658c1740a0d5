package shutdown

import (
	"context"
	"fmt"
	"time"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/cluster"
	"github.com/segue-cluster/segue/cluster/membership"
	"github.com/segue-cluster/segue/cluster/ownership"
	"github.com/segue-cluster/segue/cluster/placement"
	"github.com/segue-cluster/segue/internal/base/clock"
	"github.com/segue-cluster/segue/internal/shard/rights"
)

const (
	successorPoll = 100 * time.Millisecond
	// How long a stopping node serves as the reference for a release that is yet to be judged.
	verdictWait = 2 * time.Minute
	// How long a node with a lasting disk waits for a node that may serve, before it leaves its state there.
	heirWait = time.Second
)

var errOnlyHolders = fmt.Errorf("the other hosts run a release that is not approved: %w", cluster.ErrNobody)

// Heirs returns the nodes to which this one hands its state if it drains now.
func (dr *Drainer) Heirs() ownership.Heirs {
	if heirs := dr.heirs.Load(); heirs != nil {
		return *heirs
	}

	if dr.SuccessorWait > 0 {
		return ownership.ApprovedHeirs
	}

	return ownership.ServingHeirs
}

// lasts reports whether the node's state outlives it without a handover.
func (dr *Drainer) lasts() bool {
	stored := dr.Writer != nil && !dr.Writer.Policy.HasVolatile()
	if stored && dr.Writer.Policy.Storage == ownership.StorageShared {
		return true
	}

	return dr.DataDir != "" && dr.SuccessorWait == 0 && (stored || dr.KeepState)
}

// chooseHeirs lowers the node's demands once no approved host is left to wait for. A release on trial comes next. One that would only
// hold the state gets it if that release may yet pass, if the state would otherwise be lost, or if the other hosts have no room in time.
// It returns errOnlyHolders if the state should stay on the node's disk instead, and nil when ctx is done.
func (dr *Drainer) chooseHeirs(ctx context.Context) error {
	limit := handlerWaitOf(ctx) / 2
	began, accompanied := time.Now(), time.Now()

	for clock.Pause(ctx, successorPoll) {
		if dr.Lifecycle.AwaitsSuccessor.Load() {
			continue
		}

		heirs := ownership.ServingHeirs
		serving, holding, candidates := dr.survey()

		switch {
		case serving && (time.Since(began) < limit || dr.DataDir != ""), !holding:
			accompanied = time.Now()
		case candidates && time.Since(began) < min(verdictWait, limit):
		case candidates, !dr.lasts():
			heirs = ownership.AnyHeirs
		case time.Since(accompanied) > heirWait:
			return errOnlyHolders
		}

		dr.heirs.Store(&heirs)
	}

	return nil
}

// survey reports which other hosts stay: some that may serve, some that would only hold state, and among those some that still await
// their verdict. A node that has no state left needs none of them.
func (dr *Drainer) survey() (serving, holding, candidates bool) {
	profiles := dr.Cluster.Restricted()

	dr.Cluster.Table(func(t *ownership.Table) {
		if !membership.Needed(t, dr.Cluster.ID()) {
			return
		}

		record := rights.Read(t)

		for _, id := range placement.Eligible(t, func(m *ownership.Member) bool { return m.Node != dr.Cluster.ID() }) {
			m, p := t.Members[id], profiles[id]
			own := record.Of(&m)
			holder := own.Heir == ownership.AnyHeirs && m.Release != dr.Name.Release

			serving, holding = serving || !holder, holding || holder
			candidates = candidates || (holder && own.Standing == admin.Unjudged && p.Rejected == "" && p.Incompatible == "")
		}
	})

	return serving, holding, candidates
}

// successorWait returns for how long a drain with the deadline of ctx does not give up for lack of a host. A node
// whose state is all in a shared store has nothing to wait for.
func (dr *Drainer) successorWait(ctx context.Context) time.Duration {
	if w := dr.Writer; w != nil && w.Policy.Storage == ownership.StorageShared && !w.Policy.HasVolatile() {
		return 0
	}

	return min(dr.SuccessorWait, handlerWaitOf(ctx))
}

// awaitSuccessor keeps Lifecycle.LastHost current, and clears Lifecycle.AwaitsSuccessor once no host has stayed for
// the given time, or the drain must end. All stopping nodes thus give up together: one that began earlier would
// otherwise exit with shards, or with a vote that the others need to accept a successor.
func (dr *Drainer) awaitSuccessor(ctx context.Context, wait time.Duration) {
	defer dr.Lifecycle.AwaitsSuccessor.Store(false)
	defer dr.Lifecycle.LastHost.Store(false)

	limit := time.Now().Add(handlerWaitOf(ctx))

	for by := time.Now().Add(wait); time.Now().Before(by); {
		_, hosts := dr.Cluster.Remaining()

		// Without a lease, the table may list hosts that are long gone.
		if unleased, had := dr.Cluster.Unleased(); hosts > 0 && had && unleased == 0 {
			by = time.Now().Add(min(wait, time.Until(limit)))
		}

		if last := hosts == 0; dr.Lifecycle.LastHost.Swap(last) != last && last {
			dr.Log.WarnContext(ctx, "no node can take over; serving until a successor joins",
				"at_most", time.Until(by).Round(time.Second))
		}

		if !clock.Pause(ctx, successorPoll) {
			return
		}
	}

	if dr.Lifecycle.LastHost.Load() {
		dr.Log.WarnContext(ctx, "no successor has joined; the state is lost if the data directory is deleted with this node")
	}
}
