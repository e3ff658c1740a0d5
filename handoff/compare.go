package handoff

import (
	"context"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff/internal/frame"
)

// comparesCopies reports whether a frame belongs to a comparison of copies. Such frames are internal to this package.
func comparesCopies(f *Frame) bool {
	return f.Kind == frame.KindCompare || f.Kind == frame.KindCompared
}

// mismatched reports that another copy of a shard differs from this owner's. The caller holds the shard's lock.
func (d *Driver) mismatched(shard segue.ShardID, difference string) {
	if d.cfg.Trace.Mismatched != nil {
		d.cfg.Trace.Mismatched()
	}

	d.spawn(func(ctx context.Context) {
		d.cfg.Logger.ErrorContext(ctx, "copies of a shard differ", "shard", shard, "difference", difference)
	})
}
