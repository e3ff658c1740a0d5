package handoff

import (
	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/shard/view"
)

// RequestInline is [Driver.Request] for a caller that can run a turn itself. If the request's only effect is an
// [EffectRun], take is offered that effect. Like [Host.Do], take runs under the shard's lock, and must not block
// or call the driver. If take returns true, the host does not receive the effect, and the caller must run the turn
// after RequestInline has returned and report it with [Driver.Ran].
func (d *Driver) RequestInline(shard segue.ShardID, addr segue.Address, req *Request, t Ticket, take func(*Effect, *view.View) bool) {
	d.at(shard, addr, func(r *Replica, at Moment, out *Effects) {
		r.Request(addr, req, t, at, out)
		if len(*out) != 1 || (*out)[0].Kind != EffectRun {
			return
		}

		e := &(*out)[0]
		e.Shard = shard
		if take(e, r.BorrowView()) {
			*e, *out = Effect{}, (*out)[:0]
		}
	})
}
