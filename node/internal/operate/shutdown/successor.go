package shutdown

import (
	"context"
	"time"

	"github.com/segue-cluster/segue/cluster/ownership"
	"github.com/segue-cluster/segue/internal/base/clock"
)

const successorPoll = 100 * time.Millisecond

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
