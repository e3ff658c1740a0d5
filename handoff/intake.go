package handoff

import (
	"context"
	"slices"

	"github.com/segue-cluster/segue"
)

// An intake asks [Config].Admit whether this node can take each record of one incoming stream. Only the goroutine
// that reads the stream uses it.
//
// From the first record that is not admitted, it discards every frame of that shard and proposes Abort. To the
// replicas this is a stream that stalls until the session is aborted. Closing the stream instead would end the
// mirrors that share it, and rejecting the record with [FrameNack] would make the source quarantine a healthy
// process.
type intake struct {
	d        *Driver
	declined map[segue.ShardID]bool
}

// filter removes the frames of declined shards from list.
func (in *intake) filter(list []Frame) []Frame {
	if in.d.cfg.Admit == nil {
		return list
	}

	return slices.DeleteFunc(list, func(f Frame) bool { return in.declined[f.Shard] || !in.admit(&f) })
}

func (in *intake) admit(f *Frame) bool {
	if f.Kind != FrameFlip && f.Kind != FramePiece && f.Kind != FrameBlock {
		return true
	}

	d := in.d
	shard := f.Shard
	id := f.Session

	why := d.cfg.Admit(uint64(len(f.Record.Bytes)))
	// If this node is a standby, its pairing is unlogged and cannot be aborted through Raft, so it drops its copy
	// instead. In any other role, StandDown does nothing.
	if why != nil {
		d.with(shard, func(r *Replica, _ Moment, out *Effects) {
			if r.Session().ID == id {
				r.StandDown(out)
			}
		})
	}

	if why == nil || !in.declinable(shard, id) {
		return true
	}

	in.declined[shard] = true

	d.spawn(func(ctx context.Context) {
		d.retryProposal(ctx, func(ctx context.Context) error {
			if !in.declinable(shard, id) {
				return nil
			}

			return d.cfg.Arbiter.Abort(ctx, id, []segue.ShardID{shard}, "the target declined the shard: "+why.Error())
		})
	})

	return false
}

// declinable reports whether the session is open and brings a shard that this node does
// not already hold as its mirror.
func (in *intake) declinable(shard segue.ShardID, id segue.SessionID) (ok bool) {
	in.d.Inspect(shard, func(r *Replica) { ok = r.View().Session.ID == id && r.View().Mirror != in.d.cfg.Self })

	return ok
}
