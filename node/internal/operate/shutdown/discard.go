package shutdown

import (
	"context"

	"github.com/segue-cluster/segue/handoff"
)

// reportDiscard logs how many processes are lost when the last host stops, and the setting that would keep them.
func (dr *Drainer) reportDiscard(ctx context.Context) {
	// The loss counts as accepted, because an operator has stopped a node that is configured to keep only the state in its store.
	dr.evidence.Consented = ctx.Err() == nil && (dr.Writer == nil || !dr.Writer.LacksWrites())

	count := dr.volatileProcesses()
	if count == 0 {
		return
	}

	remedy := "start nodes with --checkpoint"
	if dr.DataDir == "" {
		remedy += " and --data-dir"
	}

	dr.Log.ErrorContext(ctx, "no node is available to take over; this node's state will be lost",
		"processes", count, "to_keep_state", remedy+", or make every kind durable with --durability")
}

// volatileProcesses counts the processes that this node owns and does not store.
func (dr *Drainer) volatileProcesses() (count uint64) {
	d := dr.Lifecycle.Driver()
	if d == nil || (dr.Writer != nil && !dr.Writer.Policy.HasVolatile()) {
		return 0
	}

	for shard, owned := range d.Report() {
		if dr.Writer == nil {
			count += owned

			continue
		}

		d.Inspect(shard, func(r *handoff.Replica) {
			for kind, n := range r.CountKinds() {
				if dr.Writer.Policy.Of(kind) == handoff.Volatile {
					count += uint64(n)
				}
			}
		})
	}

	return count
}
