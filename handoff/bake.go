package handoff

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/base/clock"
)

// This file is the driver's side of mirroring. The stream of the session that created a mirror stays open: the
// owner sends updates on it, and the mirror confirms them. See docs/internals/mirrors.md.

// droppedBackoffs delays a new pairing with a dropped mirror, in multiples of [Config].Backoff. That gives the leader time to assign
// another node, so that the dropped one keeps its copy.
const droppedBackoffs = 3

var (
	errLate     = errors.New("the mirror did not acknowledge in time")
	errMirrored = errors.New("the local log still lists the mirror")
)

// bake keeps the stream of a finished session open until all mirrors that the session created have ended. Other
// sessions with the same node may begin meanwhile.
func (x *session) bake(ctx context.Context) {
	if (!x.bakes && !x.pairs) || x.stream.cause() != nil {
		return
	}

	x.free()
	x.stage(Mirroring, nil)

	soak := time.NewTimer(x.d.cfg.Soak)
	defer soak.Stop()

	for x.mirrors() {
		select {
		case <-x.wake:
		case <-soak.C:
			x.soaked()
		case <-ctx.Done():
			return
		}

		if x.stream.cause() != nil {
			return
		}
	}

	// The owner may apply the log entry that ends the mirror later than this node, so keep the stream open for a
	// while.
	clock.Pause(ctx, x.d.cfg.Silence)
}

// mirrors reports whether any of the session's shards still has the mirror that the session created.
func (x *session) mirrors() bool {
	return slices.ContainsFunc(x.shards, func(shard segue.ShardID) bool {
		is := false
		x.d.Inspect(shard, func(r *Replica) { is = r.View().MirrorSession == x.id })

		return is
	})
}

// mirrorLost drops a mirror on all its streams after it has timed out on one, so that writes stall once rather
// than once for each session.
func (d *Driver) mirrorLost(mirror Peer, why error) {
	var lost []*farEnd

	d.mu.Lock()

	for st := range d.served {
		if st.far.peer == mirror && st.awaitsConfirm() {
			st.fail(errLate)

			lost = append(lost, &st.far)
		}
	}

	d.mu.Unlock()
	d.cfg.Logger.Warn("mirror timed out; dropping it", "node", mirror.Node, "sessions", len(lost), "limit", d.cfg.Confirm, "because", why)

	for _, s := range lost {
		s.each(func(r *Replica, out *Effects) { r.Unlinked(s.session, errLate, out) })
	}
}

// outOfSync repeatedly proposes the end of a mirror until the local log shows it. The proposal has no effect while
// the shard has an open session. The caller holds the shard's lock.
func (d *Driver) outOfSync(s *slot, e *Effect) {
	id, why := e.Session, e.Detail
	if s.ending == id {
		return // already being proposed
	}

	s.ending = id
	s.pairings.failed(s.replica.BorrowView().Mirror, droppedBackoffs*d.cfg.Backoff)

	d.spawn(func(ctx context.Context) {
		d.cfg.Logger.InfoContext(ctx, "mirror ended", "shard", s.shard, "session", id, "because", why)

		d.retryProposal(ctx, func(ctx context.Context) error {
			over := false
			d.Inspect(s.shard, func(r *Replica) { over = r.View().MirrorSession != id })
			if over {
				return nil
			}

			if d.cfg.Yielding() {
				return errYielding
			}

			return errors.Join(errMirrored, d.cfg.Arbiter.OutOfSync(ctx, id, []segue.ShardID{s.shard}))
		})
	})
}
