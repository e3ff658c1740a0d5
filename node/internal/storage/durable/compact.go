package durable

import (
	"context"
	"maps"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/store"
)

// minDeltas is the size of a chain's deltas below which it is never compacted.
const minDeltas = 64 << 10

// growth tracks a chain of deltas. It is compacted when they outweigh its snapshot, which keeps
// the written bytes proportional to the changes.
type growth struct {
	home             segue.ShardID
	snapshot, deltas int // bytes
	compacting       bool
}

// track updates the writer's bookkeeping after a job has finished.
func (c *committer) track(ctx context.Context, j *job) {
	if !j.hasShard() {
		return
	}

	delete(c.leftovers, j.Home)

	switch {
	case j.chain != nil:
		j.chain.compacting, j.chain.snapshot = false, len(j.Data)
	case j.fenced:
		delete(c.chains, j.Process)
	case j.Delta:
		c.grow(ctx, j)
	case j.Op == handoff.WriteSnapshot, j.Op == handoff.WriteDelete, j.Op == handoff.WriteLoad && j.Process != segue.Address{}:
		delete(c.chains, j.Process)
		c.health.replaced(j.Process, j.Home)
	case j.Op == handoff.WriteClear, j.Op == handoff.WriteLoad:
		maps.DeleteFunc(c.chains, func(_ segue.Address, g *growth) bool { return g.home == j.Home })
		c.health.replaced(segue.Address{}, j.Home)
	}
}

func (c *committer) grow(ctx context.Context, j *job) {
	g := c.chains[j.Process]
	if g == nil {
		g = &growth{home: j.Home}
		c.chains[j.Process] = g
	}

	g.deltas += len(j.Data)
	if g.compacting || g.deltas <= max(g.snapshot, minDeltas) {
		return
	}

	g.compacting, g.deltas = true, 0

	// The compaction keeps this token: if the shard leaves and returns meanwhile, its result is fenced.
	result := job{Shard: j.Shard, Home: j.Home, Process: j.Process, token: j.token, chain: g}
	c.tasks.Go(func() { c.compact(ctx, &result) })
}

// compact merges the stored chain of a process into one snapshot, and queues that. After a failure
// it queues a job without data, so that a later delta starts another attempt.
func (c *committer) compact(ctx context.Context, result *job) {
	select {
	case c.reads <- struct{}{}:
		defer func() { <-c.reads }()
	case <-ctx.Done():
		return
	}

	var record handoff.Sealed

	chain, chunks, err := c.readOne(ctx, result.Home, result.Process)
	if err == nil {
		record, err = c.Images.Compact(result.Process, chain, chunks)
	}

	if err == nil {
		c.Lifecycle.Driver().ExpireMessages(chain, result.Process)
		result.Ver = chain.Ver
		result.Session = chain.Session
		result.Data = chain.Snapshot(record)
	} else {
		c.Log.DebugContext(ctx, "failed to compact a stored process", "process", result.Process.String(), "err", err)
	}

	c.pending.addCompacted(result)
}

// replacePrefix replaces a chain up to the version of a compacted snapshot.
func replacePrefix(ops []store.Op, w *handoff.Write) []store.Op {
	if w.Data == nil {
		return ops
	}

	head := headKey(w.Process)

	ops = append(ops,
		store.DeleteRange(subKey(head, classPart), subKey(head, classChunk, uint64(w.Session)+1)), // keeps chunks of later sessions
		store.DeleteRange(subKey(head, classUpdate), subKey(head, classUpdate, w.Ver+1)))

	return putSnapshot(ops, head, w.Data)
}
