package persist

import (
	"context"
	"maps"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/internal/base/clock"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/file/checkpoint"
	"github.com/segue-cluster/segue/node/internal/core/lifecycle"
)

// restoreStall is how long the restored shards wait for a restore that makes no progress.
const restoreStall = 2 * time.Second

// firstTurnWait is how long a restored process's first turn may take before it counts as stuck, not as decoding.
const firstTurnWait = time.Minute

// Begin starts the restore, including one that a crash interrupted. The node does not serve until [Restorer.Finish], so that
// the restore can be repeated after another crash. Call Begin after [Restorer.Regroup] and before [Restorer.SkipTo].
func (r *Restorer) Begin(lc *lifecycle.State) {
	for id := range r.Dir.Pending() {
		var owner segue.Incarnation

		lc.Cluster.Table(func(t *ownership.Table) {
			if s := t.At(id); s != nil {
				owner = s.OwnerInc
			}
		})

		former := lc.Cluster.Lineage(id).Owners
		r.Dir.Inherit(id, append([]segue.Incarnation{owner}, former[:]...), lc.Cluster.MirroredBy)
	}

	lc.Restoring.Store(r.Dir.BeginRestore(lc.Cluster.Inc()))
	r.withdrawRejoined()
}

// withdrawRejoined settles the saved processes whose quarantine has ended, and which [Restorer.Regroup] could not move to
// their home shards. No later log entry would name them, so offering them would block the offers of later incarnations.
func (r *Restorer) withdrawRejoined() {
	for id := range r.Dir.Pending() {
		if _, apart := r.quarantined[id]; !apart && uint32(id) >= r.Cluster.Shards() {
			r.Dir.Resolve(id, checkpoint.Owner{})
		}
	}
}

// Finish lets the node serve once its checkpoints are in memory.
func (r *Restorer) Finish(ctx context.Context, lc *lifecycle.State) error {
	select {
	case <-lc.Started:
	case <-ctx.Done():
		return nil
	}

	if !lc.Restoring.Load() {
		return nil
	}

	for left, since := -1, time.Now(); left != 0 && time.Since(since) < restoreStall+lc.Cluster.DiskAllowance(); {
		if !clock.Pause(ctx, settleEvery) {
			return nil
		}

		if now := len(r.Dir.Pending()); now != left {
			left, since = now, time.Now()
		}
	}

	if err := r.Dir.EndRestore(lc.Cluster.Inc()); err != nil {
		return err
	}

	lc.Restoring.Store(false)
	lc.Leased()

	for id := range segue.ShardID(lc.Cluster.Shards()) {
		awaitFirstTurns(ctx, lc.Driver(), id)
	}

	if ctx.Err() == nil {
		r.Dir.Decoded()
	}

	return nil
}

// awaitFirstTurns returns when each busy process of a shard has been idle or has changed. A restored process is decoded
// in its first turn, which is when a node that lacks memory dies.
func awaitFirstTurns(ctx context.Context, d *handoff.Driver, id segue.ShardID) {
	busy := map[segue.Address]uint64{}

	d.Inspect(id, func(replica *handoff.Replica) {
		for _, addr := range replica.Working() {
			busy[addr], _ = replica.Version(addr)
		}
	})

	for began := time.Now(); len(busy) > 0 && time.Since(began) < firstTurnWait && clock.Pause(ctx, settleEvery); {
		d.Inspect(id, func(replica *handoff.Replica) {
			maps.DeleteFunc(busy, func(addr segue.Address, before uint64) bool {
				ver, _ := replica.Version(addr)

				return ver != before || !replica.Works(addr)
			})
		})
	}
}
