package retain

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/internal/file/backupfile"
	"github.com/segue-cluster/segue/internal/file/checkpoint"
	"github.com/segue-cluster/segue/internal/shard/coverage"
	"github.com/segue-cluster/segue/internal/shard/disposal"
	"github.com/segue-cluster/segue/node/internal/core/image"
)

// sweepCheckpoints deletes the used checkpoints, after retaining their shards that lack a proof.
func (s *Service) sweepCheckpoints(ctx context.Context) (err error) {
	for _, u := range s.Checkpoints.Used() {
		shards := s.shardsOf(u)
		next := s.Successors(ctx, idsOf(shards))
		proof, needed := judge(shards, 0, next)

		lost := slices.ContainsFunc(needed, func(shard backupfile.RetainedShard) bool {
			return next[shard.Shard].Lacks(disposal.Copy{Since: shard.Since})
		})

		switch {
		case proof.Valid():
			err = errors.Join(err, s.Checkpoints.Delete(u, proof))
		case lost, time.Since(s.opened) >= reportWait:
			err = errors.Join(err, s.convert(u, needed))
		}
	}

	return err
}

func (s *Service) shardsOf(u checkpoint.Used) (shards []backupfile.RetainedShard) {
	for _, shard := range u.Shards {
		since := cmp.Or(shard.Index, uint64(u.Inc))
		if shard.Current {
			since = uint64(s.Cluster.Inc())
		}

		shards = append(shards, backupfile.RetainedShard{Shard: s.homeOf(shard.Process), Since: since, Position: shard.Position})
	}

	return shards
}

func (s *Service) homeOf(process string) segue.ShardID {
	addr, _ := segue.ParseAddress(process) // pour refuses an invalid address

	return segue.ShardOf(addr, s.Cluster.Shards())
}

// convert replaces a used checkpoint by a retained copy of some of its shards.
func (s *Service) convert(u checkpoint.Used, needed []backupfile.RetainedShard) error {
	var damage error

	ids := idsOf(needed)

	saved, err := s.Save(Checkpoint, u.Inc, needed, func(add Sink) (err error) {
		damage = s.Checkpoints.Visit(u, func(shard checkpoint.Shard) {
			if list := shard.Processes; err == nil && len(list) > 0 && slices.Contains(ids, s.homeOf(list[0].Address)) {
				err = pour(list, new(shard.Stated()).HomePosition(), add)
			}
		})
		if damage != nil && !errors.Is(damage, checkpoint.ErrDamaged) {
			return damage
		}

		return err
	})
	if err != nil {
		return err
	}

	if damage != nil {
		saved.Proof = disposal.Proof{}
	}

	return s.Checkpoints.Delete(u, saved.Proof)
}

func pour(list []checkpoint.Process, at coverage.Position, add Sink) error {
	for _, p := range list {
		addr, err := segue.ParseAddress(p.Address)
		if err == nil {
			err = add(addr, image.Image{Root: handoff.Sealed{Ver: p.Ver, Bytes: p.Record}, Chunks: p.Pieces}, at)
		}

		if err != nil {
			return err
		}
	}

	return nil
}
