package shutdown

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/cluster"
	"github.com/segue-cluster/segue/internal/base/clock"
	"github.com/segue-cluster/segue/internal/cluster/membership"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/cluster/placement"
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
	return *cmp.Or(dr.heirs.Load(), new(ownership.ApprovedHeirs))
}

// lasts reports whether the node's state outlives it without a handover.
func (dr *Drainer) lasts() bool {
	stored := dr.Writer != nil && !dr.Writer.Policy.HasVolatile()
	if stored && dr.Writer.Policy.Storage == ownership.StorageShared {
		return true
	}

	return dr.hasLastingDisk() && dr.SuccessorWait == 0 && (stored || dr.KeepState)
}

// chooseHeirs lowers the node's demands once no approved host is left to wait for. The node first serves as the reference for a release
// that awaits a verdict. A release that would only hold the state gets it if that release may yet pass, if the state would otherwise
// be lost, or if the other hosts have no room in time. It returns errOnlyHolders if the state should stay on the node's disk instead,
// and nil when ctx is done.
func (dr *Drainer) chooseHeirs(ctx context.Context) error {
	limit := handlerWaitOf(ctx) / 2
	began, accompanied := time.Now(), time.Now()

	defer dr.Lifecycle.Reference.Store(false)

	for wait := time.Duration(0); clock.Pause(ctx, wait); wait = successorPoll {
		heirs, others := ownership.ServingHeirs, dr.survey()
		reference := others.unjudged && !others.approved && time.Since(began) < min(verdictWait, limit)

		switch {
		case reference, dr.Lifecycle.AwaitsSuccessor.Load():
			heirs = ownership.ApprovedHeirs
		case others.serving && (time.Since(began) < limit || dr.hasLastingDisk()), !others.holding:
			accompanied = time.Now()
		case others.unjudged, !dr.lasts():
			heirs = ownership.AnyHeirs
		case time.Since(accompanied) > heirWait:
			dr.Log.WarnContext(ctx, "the other hosts are not approved; keep this node's data directory, and start it again")

			return errOnlyHolders
		}

		dr.heirs.Store(&heirs)
		dr.Lifecycle.Reference.Store(reference)
	}

	return nil
}

// A company says which other hosts stay.
type company struct {
	approved bool // some that need no verdict
	serving  bool // some that may serve, if only on trial
	holding  bool // some that would only hold state
	unjudged bool // some that await their rehearsal, or the gates of their first stage
}

// survey returns the company of this node. A node that has no state left needs none.
func (dr *Drainer) survey() (c company) {
	profiles := dr.Cluster.Restricted()

	dr.Cluster.Table(func(t *ownership.Table) {
		if !membership.Needed(t, dr.Cluster.ID()) {
			return
		}

		record := rights.Read(t)
		ro, active := t.Active()
		firstStage := active && ro.Stage == 0 && ro.From == dr.Name.Release && ro.Judged() && len(ro.Gates) > 0

		for _, id := range placement.Eligible(t, func(m *ownership.Member) bool { return m.Node != dr.Cluster.ID() }) {
			m, p := t.Members[id], profiles[id]

			switch own := record.Of(&m); {
			case own.Heir == ownership.ApprovedHeirs || m.Release == dr.Name.Release:
				c.approved, c.serving = true, true
			case own.Heir == ownership.ServingHeirs:
				c.serving, c.unjudged = true, c.unjudged || firstStage
			default:
				c.holding = true
				c.unjudged = c.unjudged || (own.Standing == admin.Unjudged && p.Rejected == "" && p.Incompatible == "")
			}
		}
	})

	return c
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
