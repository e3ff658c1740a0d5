package persist

import (
	"context"
	"fmt"
	"log/slog"
	"slices"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/cluster"
	"github.com/segue-cluster/segue/cluster/ownership"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/internal/checkpoint"
	"github.com/segue-cluster/segue/internal/shardstate"
	"github.com/segue-cluster/segue/node/internal/host"
	"github.com/segue-cluster/segue/node/internal/image"
)

// A Restorer passes each checkpointed shard to the driver when the Raft log makes this node its owner again.
type Restorer struct {
	Dir     *checkpoint.Dir
	Host    *host.Host
	Log     *slog.Logger
	Started <-chan struct{} // closed when the driver follows the log

	shards uint32 // the number of shards, set by Regroup; higher IDs are quarantined processes
}

// Latest returns the incarnation of the newest checkpoint that is not restored yet.
func (r *Restorer) Latest() segue.Incarnation { return r.Dir.Latest() }

// Offer returns the shards that this node can restore. It waits until the driver follows the Raft log, so that the
// driver sees their next change of owner.
func (r *Restorer) Offer(ctx context.Context) (segue.Incarnation, []segue.ShardID) {
	if r.Latest() != 0 {
		select {
		case <-r.Started:
		case <-ctx.Done():
		}
	}

	return r.Dir.Offer()
}

// SkipTo handles a jump over Raft entries, as after a snapshot. It withdraws the checkpointed shards whose owner
// changed in the skipped entries. It fails if this node now owns such a shard, because another node may have owned
// and changed the shard in between, which would make the checkpoint stale.
func (r *Restorer) SkipTo(states []cluster.ShardState, self handoff.Peer) (err error) {
	for i := range states {
		s := &states[i]
		owner := checkpoint.Owner{Node: s.Owner, Inc: s.OwnerInc}
		mine := owner == checkpoint.Owner(self)

		_, found := r.Dir.Resolve(s.ID, owner, func(inc segue.Incarnation, _ checkpoint.Shard) bool { return mine || lostSince(s, inc) })
		if found && mine {
			err = fmt.Errorf("the previous owner of shard %d is unknown; restart this node: %w", s.ID, segue.ErrFenced)
		}
	}

	return err
}

// lostSince reports whether a shard may have lost state since an incarnation joined.
func lostSince(s *cluster.ShardState, inc segue.Incarnation) bool {
	return s.Lost > 0 || s.Accepted > uint64(inc) || s.LastOutcome == ownership.OutcomeRecovered
}

// Follow passes a shard's state in the Raft log to the driver. If this is the first change of owner since the
// checkpoint and names this node, the checkpoint is current and is restored.
func (r *Restorer) Follow(d *handoff.Driver, s *cluster.ShardState, index uint64) {
	v := shardstate.ViewOf(s, index, d.Self())
	mine := v.Owner == d.Self()

	// A quarantine can end while the earlier incarnation is still the owner. Only the home shard is restored then.
	if !mine && uint32(s.ID) >= r.shards && v.Process == (segue.Address{}) {
		r.Dir.Regroup(func(shards map[segue.ShardID]checkpoint.Shard) { rejoin(shards, s.ID, r.shards) })
	}

	kept, found := r.Dir.Resolve(s.ID, checkpoint.Owner(v.Owner), func(inc segue.Incarnation, kept checkpoint.Shard) bool {
		return (mine && slices.ContainsFunc(kept.Processes, undecodable)) || (!mine && lostSince(s, inc))
	})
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
		resumed := r.Host.Images.Resume(addr, saved)
		resumed.Idle = p.Idle
		list = append(list, resumed)
	}

	d.Resumed(s.ID, v, list)
}

// undecodable reports whether even the envelope of a record cannot be read.
func undecodable(p checkpoint.Process) bool {
	if p.Record == nil {
		return false
	}

	_, err := handoff.Sealed{Bytes: p.Record}.Take(0)

	return err != nil
}

// rejoin moves a checkpointed process from its quarantine id to its home shard, if the checkpoint has that shard.
func rejoin(shards map[segue.ShardID]checkpoint.Shard, id segue.ShardID, count uint32) {
	for _, p := range shards[id].Processes {
		addr, _ := segue.ParseAddress(p.Address) // Follow reports an invalid address
		to := segue.ShardOf(addr, count)

		if home, held := shards[to]; held {
			home.Processes = append(home.Processes, p)
			shards[to] = home

			delete(shards, id)
		}
	}
}

// Regroup moves checkpointed processes to the shards that they have in the ownership table. It must be called
// before [Restorer.Follow].
func (r *Restorer) Regroup(t *ownership.Table) {
	r.shards = uint32(len(t.Shards))
	r.Dir.Regroup(func(shards map[segue.ShardID]checkpoint.Shard) { regroup(shards, t) })
}

// regroup implements [Restorer.Regroup]. A node may stop before it has applied the whole log, so a process may
// since have been quarantined, or have returned from quarantine to its home shard.
func regroup(shards map[segue.ShardID]checkpoint.Shard, t *ownership.Table) {
	quarantineShards := map[string]segue.ShardID{}

	for id := range t.All() {
		if q := t.Isolated(id); q != nil {
			quarantineShards[q.Process] = id
		}
	}

	moved := map[segue.ShardID][]checkpoint.Process{}

	for id, s := range shards {
		s.Processes = slices.DeleteFunc(s.Processes, func(p checkpoint.Process) bool {
			to, is := quarantineShards[p.Address]
			if !is {
				addr, _ := segue.ParseAddress(p.Address) // Follow reports an invalid address
				to = segue.ShardOf(addr, uint32(len(t.Shards)))
			}

			if _, held := shards[to]; to == id || (!is && !held) {
				return false
			}

			moved[to] = append(moved[to], p)

			return true
		})

		shards[id] = s
		if len(s.Processes) == 0 && t.Isolated(id) != nil {
			delete(shards, id)
		}
	}

	for id, list := range moved {
		s := shards[id]
		s.ID, s.Processes = id, append(s.Processes, list...)
		shards[id] = s
	}
}
