package persist

import (
	"context"
	"fmt"
	"log/slog"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/cluster"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/internal/file/checkpoint"
	"github.com/segue-cluster/segue/internal/shard/coverage"
	"github.com/segue-cluster/segue/internal/shard/shardstate"
	"github.com/segue-cluster/segue/node/internal/core/image"
	"github.com/segue-cluster/segue/node/internal/process/host"
)

// offerTimeout is how long [Restorer.Offer], which is part of a lease renewal, waits for the driver.
const offerTimeout = time.Second

// A Restorer passes each checkpointed shard to the driver when the Raft log makes this node its owner again.
type Restorer struct {
	Dir     *checkpoint.Dir
	Cluster *cluster.Cluster
	Host    *host.Host
	Images  *image.Codec
	Log     *slog.Logger
	Started <-chan struct{} // closed when the driver follows the log

	quarantined map[segue.ShardID]segue.Address // as of the entry that is being applied
}

// Latest returns the incarnation of the newest checkpoint that is not restored yet.
func (r *Restorer) Latest() segue.Incarnation { return r.Dir.Latest() }

// Offer returns the shards that this node can restore. It waits until the driver follows the Raft log, so that the
// driver sees their next change of owner. If that takes long, as on a slow disk, it returns [cluster.KeptUnknown].
func (r *Restorer) Offer(ctx context.Context) (segue.Incarnation, []segue.ShardID) {
	if r.Latest() != 0 {
		select {
		case <-r.Started:
		case <-time.After(offerTimeout):
			return cluster.KeptUnknown, nil
		case <-ctx.Done():
		}
	}

	return r.Dir.Offer()
}

// Standings describes the checkpointed copies that this node can restore, as their owner or their former mirror.
func (r *Restorer) Standings() map[segue.ShardID]coverage.Standing {
	select {
	case <-r.Started:
	default:
		return nil
	}

	r.Dir.DropStaleMirrors(r.Cluster.MirroredBy)

	return r.Dir.Standings()
}

// SkipTo handles a jump over Raft entries, as after a snapshot. It withdraws the checkpointed shards whose owner
// changed in the skipped entries. It fails if this node now owns such a shard, because another node may have owned
// and changed the shard in between, which would make the checkpoint stale.
func (r *Restorer) SkipTo(states []cluster.ShardState, self handoff.Peer) (err error) {
	for i := range states {
		s := &states[i]
		owner := checkpoint.Owner{Node: s.Owner, Inc: s.OwnerInc}
		mine := owner == checkpoint.Owner(self)

		_, found := r.Dir.Resolve(s.ID, owner)
		if found && mine {
			err = fmt.Errorf("the previous owner of shard %d is unknown; restart this node: %w", s.ID, segue.ErrFenced)
		}
	}

	return err
}

// Follow passes a shard's state in the Raft log to the driver. If this is the first change of owner since the
// checkpoint and names this node, the checkpoint is current and is restored.
func (r *Restorer) Follow(d *handoff.Driver, s *cluster.ShardState, index uint64) {
	v := shardstate.ViewOf(s, index, d.Self())
	mine := v.Owner == d.Self()

	if mine {
		r.Dir.DropStaleMirrors(r.Cluster.MirroredBy)
	}

	kept, found := r.Dir.Resolve(s.ID, checkpoint.Owner(v.Owner))
	if !found || !mine {
		d.Applied(s.ID, v)

		return
	}

	list := make([]handoff.Kept, 0, len(kept.Processes))

	for _, p := range kept.Processes {
		addr, err := segue.ParseAddress(p.Address)
		if err != nil {
			r.Log.Error("checkpoint has an invalid process address", "process", p.Address, "err", err)

			continue
		}

		saved := image.Image{Root: handoff.Sealed{Ver: p.Ver, Bytes: p.Record}, Chunks: p.Pieces}
		resumed := r.Images.Resume(addr, saved)
		resumed.Idle = p.Idle
		list = append(list, resumed)
	}

	d.Restored(s.ID, v, &handoff.Saved{Processes: list, Coverage: kept.Stated(), Unused: r.Cluster.Lineage(s.ID).Unused})
}

// Regroup takes the quarantines from a log entry or a snapshot, and moves the checkpointed processes accordingly. Call it
// before passing the same states to any other method.
func (r *Restorer) Regroup(states []cluster.ShardState, shards uint32) {
	changed := r.quarantined == nil
	if changed {
		r.quarantined = map[segue.ShardID]segue.Address{}
	}

	for i := range states {
		switch s := &states[i]; s.Process {
		case r.quarantined[s.ID]:
			continue
		case segue.Address{}:
			delete(r.quarantined, s.ID)
		default:
			r.quarantined[s.ID] = s.Process
		}

		changed = true
	}

	if changed {
		r.Dir.Regroup(func(saved map[segue.ShardID]checkpoint.Shard) { checkpoint.Regroup(saved, shards, r.quarantined) })
	}
}
