package api

import (
	"context"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/cluster/rollout"
	"github.com/segue-cluster/segue/internal/shard/notes"
	"github.com/segue-cluster/segue/node/internal/release/order"
)

// recordOrder records the ordering of the next rollout, and gives its request as many stages.
func (b *Backend) recordOrder(ctx context.Context, req *rollout.Request, next segue.Revision, o notes.Ordering) error {
	if o.Order != nil {
		req.Stages = order.Percentages(o.Stages)
	}

	// Read the note before checking the revision, so as not to replace the note of a rollout that has just started.
	note := notes.Order.Of(next).Current(b.Cluster)
	if b.nextRevision() != next || (o.Request == "" && !note.Found) {
		return nil
	}

	_, err := note.Update(ctx, b.Cluster, o)

	return err
}

// showStages adds the stages of a rollout, their order and the wait after the current one.
func showStages(r *admin.RolloutSummary, t *ownership.Table, ro *ownership.Rollout) {
	o := notes.OrderOf(t, ro)
	r.Order, r.StageMS = o.Order, o.Wait(ro.Stage, r.StageMS)

	for _, s := range o.Stages {
		r.Stages = append(r.Stages, int(s.Shards))
		if o.Order != nil {
			r.ClientStages = append(r.ClientStages, int(s.Clients))
		}
	}
}
