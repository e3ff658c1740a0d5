package api

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/cluster/rollout"
	"github.com/segue-cluster/segue/internal/shard/notes"
)

// canaryStage finds the shards of the canary, the processes that an operator wants moved first, and prepends a
// stage for them to req.Stages.
func (b *Backend) canaryStage(req *rollout.Request, processes []string) (notes.ChosenShards, error) {
	chosen := notes.ChosenShards{Request: req.ID, Canary: processes}
	if len(processes) == 0 {
		return chosen, nil
	}

	for _, process := range processes {
		addr, _, err := b.Names.Find(process)
		if err != nil && (len(b.Names) > 0 || !errors.Is(err, segue.ErrUnknownKind)) { // a keeper knows no kinds
			return chosen, fmt.Errorf("canary %q: %w", process, err)
		}

		chosen.Shards = append(chosen.Shards, segue.ShardOf(addr, b.Cluster.Shards()))
	}

	chosen.Shards = slices.Compact(slices.Sorted(slices.Values(chosen.Shards)))
	if !notes.FirstStage.Fits(chosen) {
		return chosen, fmt.Errorf("the canary's %d processes take over %d bytes; list fewer: %w",
			len(processes), ownership.MaxNoteLen, segue.ErrBadRequest)
	}

	req.Stages = withCanaryStage(req.Stages, len(chosen.Shards), int(b.Cluster.Shards()))

	return chosen, nil
}

// withCanaryStage prepends a stage for the given number of shards, and drops the stages that are no larger.
func withCanaryStage(stages []uint8, shards, total int) []uint8 {
	if len(stages) == 0 {
		stages = rollout.DefaultStages()
	}

	percent := uint8(min((100*shards+total-1)/total, 99))

	return append([]uint8{percent}, slices.DeleteFunc(slices.Clone(stages), func(s uint8) bool { return s <= percent })...)
}

// chooseFirstStage records which shards the next rollout moves first: the canary's, or else one with traffic.
func (b *Backend) chooseFirstStage(ctx context.Context, req rollout.Request, next segue.Revision, chosen notes.ChosenShards) error {
	chosen.Request = req.ID
	if len(chosen.Canary) == 0 && len(req.Gates) > 0 {
		chosen.Shards = b.shardWithTraffic(ctx, req)
	}

	// Read the note before checking the revision, so as not to replace the note of a rollout that has just
	// started.
	note := notes.FirstStage.Of(next).Current(b.Cluster)
	if b.nextRevision() != next || (len(chosen.Shards) == 0 && len(note.Value.Canary) == 0) {
		return nil
	}

	_, err := note.Update(ctx, b.Cluster, chosen)

	return err
}

// shardWithTraffic returns a shard to include in the first stage if that stage would otherwise get too few calls
// for the gates to reach a verdict.
func (b *Backend) shardWithTraffic(ctx context.Context, req rollout.Request) []segue.ShardID {
	var (
		table        *ownership.Table
		first, later []segue.ShardID
	)

	b.Cluster.Table(func(t *ownership.Table) { table = t.Clone() })

	// An error is ignored here, because starting the rollout reports it.
	legs, _ := rollout.Forecast(table, rollout.Request{ID: req.ID, To: req.To, Stages: req.Stages})
	if len(legs) < 2 {
		return nil
	}

	for stage, leg := range legs {
		for _, move := range leg.Moves {
			if stage == 0 {
				first = append(first, move.Shard)
			} else {
				later = append(later, move.Shard)
			}
		}
	}

	traffic := b.Gates.Traffic(ctx) // a partial result will do: an unresponsive member must not block the rollout
	if shard, ok := traffic.Supplement(first, later); ok {
		return []segue.ShardID{shard}
	}

	return nil
}

// canaryOf returns the processes that were chosen for a rollout.
func canaryOf(t *ownership.Table, revision segue.Revision, request string) []string {
	if chosen := notes.FirstStage.Of(revision).Read(t).Value; chosen.Request == request {
		return chosen.Canary
	}

	return nil
}
