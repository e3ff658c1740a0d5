package backup

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/file/backupfile"
	"github.com/segue-cluster/segue/node/internal/core/bulk"
)

// afterAll sorts after every address.
const afterAll = "~"

// losses are the unaccepted losses of the cluster at one time.
type losses struct {
	shards []backupfile.Loss // ascending
	newest uint64            // log index of the newest loss, accepted or not
}

// losses returns the losses that were committed before the call.
func (s *Service) losses(ctx context.Context) (l losses, err error) {
	if err := s.Lifecycle.Wait(ctx); err != nil {
		return l, fmt.Errorf("%w: %w", err, segue.ErrRetry)
	}

	if err := retry(ctx, s.Cluster.CatchUp); err != nil {
		return l, err
	}

	s.Cluster.Table(func(t *ownership.Table) {
		for _, shard := range t.Unaccepted() {
			l.shards = append(l.shards, lossOf(t, shard))
		}

		if n := len(t.Losses); n > 0 {
			l.newest = t.Losses[n-1].Index
		}
	})

	return l, nil
}

// settledLosses waits until every shard is served, because a dead owner's loss is recorded only
// when its shard is reassigned.
func (s *Service) settledLosses(ctx context.Context) (losses, error) {
	if _, err := s.losses(ctx); err != nil { // called only to wait until this node's table is up to date
		return losses{}, err
	}

	reach := func(ctx context.Context, shard int) (int, error) {
		q := &Request{List: &ListRequest{Shard: segue.ShardID(shard), After: afterAll}}
		_, err := s.askOwner(ctx, q.List.Shard, func() *Request { return q })

		return shard, err
	}

	for shard, err := range bulk.Ahead(ctx, int(s.Cluster.Shards()), s.Peers.Lanes(ctx, listsAtOnce), reach) {
		if err != nil && !errors.Is(err, segue.ErrProcessLost) {
			return losses{}, fmt.Errorf("failed to reach the owner of shard %d: %w", shard, err)
		}
	}

	return s.losses(ctx)
}

func lossOf(t *ownership.Table, shard segue.ShardID) backupfile.Loss {
	loss := backupfile.Loss{Shard: shard}

	for i := range t.Losses {
		if l := &t.Losses[i]; l.Shard == shard && l.Accepted == 0 {
			loss.Count += l.Count
			loss.Processes = append(loss.Processes, l.Names...)
		}
	}

	loss.Count = max(loss.Count, t.Shards[shard].Lost) // t.Losses may undercount, since it keeps only recent entries

	return loss
}

func (l losses) include(shard segue.ShardID) bool {
	_, found := slices.BinarySearchFunc(l.shards, shard, func(l backupfile.Loss, id segue.ShardID) int { return int(l.Shard) - int(id) })

	return found
}

// noLossSince returns [segue.ErrProcessLost] if the cluster has lost more than before.
func (s *Service) noLossSince(ctx context.Context, before losses) error {
	now, err := s.losses(ctx)
	if err == nil && now.newest != before.newest {
		return fmt.Errorf("a node failed: %w", segue.ErrProcessLost)
	}

	return err
}
