package durable

import (
	"context"
	"encoding/binary"
	"slices"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/internal/shard/coverage"
	"github.com/segue-cluster/segue/store"
)

// An embedded store keeps the [coverage.Position] of each shard, so that its copy can be compared with that of another
// node. Segue 0.5.0 and earlier leave the key unchanged, which can only understate the position.

// markPositions selects the jobs that store their position: for each shard, the last one that changes a process or
// completes the copy.
func (c *committer) markPositions(group []job) {
	if c.shared() {
		return
	}

	marked := make([]bool, c.binding.Shards)

	for i := range slices.Backward(group) {
		j := &group[i]
		changes := j.Op == handoff.WriteSnapshot || j.Op == handoff.WriteUpdate || j.Op == handoff.WriteDelete

		if (changes || j.Op == handoff.WriteComplete) && j.Position.Known() && int(j.Shard) < len(marked) && !marked[j.Shard] {
			j.positions, marked[j.Shard] = true, true
		}
	}
}

func putLastWrite(p coverage.Position) store.Op {
	value := binary.BigEndian.AppendUint64(make([]byte, 0, 16), uint64(p.Epoch))

	return store.Put([]byte(lastWriteKey), binary.BigEndian.AppendUint64(value, p.Writes))
}

// lastWrite returns the position of a stored shard. It is unknown if the key is absent or damaged.
func (be *backend) lastWrite(ctx context.Context, shard segue.ShardID) (coverage.Position, error) {
	if be.shared() {
		return coverage.Position{}, nil
	}

	value, _, err := be.lookup(ctx, shard, lastWriteKey)
	if len(value) != 16 {
		return coverage.Position{}, err
	}

	return coverage.Position{Epoch: segue.Epoch(binary.BigEndian.Uint64(value)), Writes: binary.BigEndian.Uint64(value[8:])}, nil
}
