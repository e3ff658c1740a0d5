package api

import (
	"context"
	"fmt"
	"slices"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
)

// AcceptLosses implements [httpapi.AdminBackend].
func (b *Backend) AcceptLosses(ctx context.Context, r admin.AcceptRequest) (admin.Accepted, error) {
	// The caller may have seen the losses on a node that is ahead of this one.
	if err := b.Cluster.CatchUp(ctx); err != nil {
		return admin.Accepted{}, err
	}

	shards := slices.Compact(slices.Sorted(slices.Values(r.Shards)))
	if r.All {
		b.Cluster.Table(func(t *ownership.Table) { shards = t.Unaccepted() })
	}

	done, more, err := b.accept(ctx, shards, ownership.AcceptLosses{Seen: r.Seen, Actor: r.Actor, Reason: r.Reason})

	for _, p := range b.Quarantined() {
		if err == nil && p.State == admin.ProcessLost && slices.Contains(done.Shards, p.Shard) {
			err = b.resetLost(ctx, p.Process)
		}
	}

	if err == nil && len(more) > 0 {
		err = fmt.Errorf("shards %v have new losses after log index %d: review the losses and accept them again: %w",
			more, r.Seen, segue.ErrRefused)
	}

	return done, err
}

// accept proposes cmd for each shard as soon as the shard has no open session. It returns the shards whose losses
// were accepted, and the shards with losses after cmd.Seen.
func (b *Backend) accept(
	ctx context.Context, shards []segue.ShardID, cmd ownership.AcceptLosses,
) (done admin.Accepted, more []segue.ShardID, err error) {
	for len(shards) > 0 {
		err := b.Cluster.Until(ctx, func(t *ownership.Table) bool {
			cmd.Shards = slices.DeleteFunc(slices.Clone(shards), func(id segue.ShardID) bool {
				return int(id) < len(t.Shards) && t.Shards[id].Session.ID != 0
			})

			return len(cmd.Shards) > 0
		})
		if err != nil {
			return done, more, fmt.Errorf("shards %v are moving to another node; retry: %w: %w", shards, segue.ErrRetry, err)
		}

		r, err := b.Cluster.Propose(ctx, cmd)
		if err != nil {
			return done, more, err
		}

		shards = slices.DeleteFunc(shards, func(id segue.ShardID) bool { return slices.Contains(cmd.Shards, id) })

		for _, v := range r.Verdicts {
			switch v.Refusal { //nolint:exhaustive // any other refusal is returned as an error
			case ownership.Done:
				done.Shards = append(done.Shards, v.Shard)
			case ownership.RefusedOpen:
				shards = append(shards, v.Shard)
			case ownership.RefusedLost:
				more = append(more, v.Shard)
			default:
				return done, more, fmt.Errorf("shard %d: %w", v.Shard, &ownership.RefusedError{Shard: v.Shard, Refusal: v.Refusal})
			}
		}

		if err := b.awaitApplied(ctx, r.Index, "accept losses"); err != nil {
			return done, more, err
		}
	}

	slices.Sort(done.Shards)

	return done, more, nil
}

// resetLost recreates a quarantined process that was lost with its node.
func (b *Backend) resetLost(ctx context.Context, process string) error {
	addr, err := segue.ParseAddress(process)
	if err != nil {
		return err
	}

	_, err = b.ResetProcess(ctx, addr)

	return err
}

// Losses implements [httpapi.Reader].
func (b *Backend) Losses() []admin.Loss {
	var list []admin.Loss

	for _, named := range slices.Backward(b.Cluster.Losses()) {
		l := named.Loss
		list = append(list, admin.Loss{
			Index: l.Index, Shard: l.Shard, Node: named.Name, Incarnation: l.Holder(), Count: l.Count,
			Processes: append([]string{}, l.Names...), Rollout: l.Rollout, Accepted: l.Accepted,
		})
	}

	b.Cluster.Table(func(t *ownership.Table) { list = append(list, strandedShards(t)...) })

	return list
}
