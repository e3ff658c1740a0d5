package handoff

import (
	"slices"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/shard/view"
)

// Yield hands back an [EffectRun] that the host has not begun, in place of [Driver.Ran]. Its request or timer stays first
// in the queue of its process, which can move meanwhile. The result awaited tells whether a caller waits for the process.
//
// The host must call proceed later, without a shard's lock. If a turn can start then, proceed passes it to run instead
// of [Host.Do], under the same rules, and returns true.
func (d *Driver) Yield(
	shard segue.ShardID, addr segue.Address, turn uint64,
) (awaited bool, proceed func(run func(*Effect, *view.View)) bool) {
	d.at(shard, addr, func(r *Replica, at Moment, out *Effects) { awaited = r.Yield(addr, turn, at, out) })

	return awaited, func(run func(*Effect, *view.View)) (started bool) {
		d.at(shard, addr, func(r *Replica, at Moment, out *Effects) {
			r.Proceed(addr, at, out)

			last := len(*out) - 1

			started = last >= 0 && (*out)[last].Kind == EffectRun
			if started {
				e := &(*out)[last]
				e.Shard = shard
				run(e, r.BorrowView())
				*out = slices.Delete(*out, last, last+1)
			}
		})

		return started
	}
}
