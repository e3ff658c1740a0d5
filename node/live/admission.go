package live

import (
	"context"
	"errors"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/base/clock"
	"github.com/segue-cluster/segue/node/internal/calls/follow"
	"github.com/segue-cluster/segue/node/internal/calls/presence"
)

// attach keeps the member present, if the endpoint has presence. A refusal ends the subscription.
func (sub *subscription) attach(ctx context.Context, g *grant) {
	if !g.absent && g.kind.Handlers[presence.RenewMessage] != nil {
		sub.lease = sub.socket.h.node.Presence.Hold(ctx, presence.Target{Addr: g.addr}, g.access.Member, func(error) {
			sub.end(errNotAdmitted)
		})
	}
}

// admit returns once the member is authorized and the process has confirmed its presence, or the subscription has ended. It
// is called between a read and its delivery, so that nothing is sent that follows the member's eviction.
func (sub *subscription) admit(ctx context.Context) {
	if err := sub.reauthorize(ctx); err != nil {
		sub.end(err)
	}

	var reported error

	for sub.lease != nil && ctx.Err() == nil {
		err := sub.lease.Confirm(ctx)
		if err == nil || errors.Is(err, segue.ErrNotYetServed) { // the owner's release has no presence
			return
		}

		if !follow.SameError(err, reported) {
			sub.deliver(ctx, nil, err)
		}

		reported = err

		clock.Pause(ctx, follow.RetryPause)
	}
}

// admitTo calls admit, unless it has done so for the same membership.
func (sub *subscription) admitTo(ctx context.Context, membership uint64) {
	if !sub.admitted || sub.membership != membership {
		sub.admit(ctx)
		sub.admitted, sub.membership = true, membership
	}
}

// admitWatcher checks the member before a watch's answer is delivered. The answer does not carry the membership, so
// admitWatcher reads it separately.
func (sub *subscription) admitWatcher(ctx context.Context, addr segue.Address) {
	if sub.lease == nil {
		return
	}

	membership, known := sub.socket.h.node.Feeds.Membership(ctx, addr)
	if known {
		sub.admitTo(ctx, membership)
	} else {
		sub.admit(ctx)
	}
}
