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

// served describes a stream whose peer may be, or become, a mirror of this node's shards.
type served struct {
	peer    Peer
	session segue.SessionID
	shards  []segue.ShardID
	line    *resumableConn // set only at the target
}

// mirrorLost drops a mirror on all its streams after it has timed out on one, so that writes stall once rather
// than once for each session.
func (d *Driver) mirrorLost(mirror Peer) {
	var lost []served

	d.mu.Lock()

	for st, s := range d.served {
		if s.peer == mirror && st.awaitsConfirm() {
			st.fail(errLate)

			lost = append(lost, s)
		}
	}

	d.mu.Unlock()
	d.cfg.Logger.Warn("mirror timed out; dropping it", "node", mirror.Node, "sessions", len(lost), "limit", d.cfg.Confirm)

	for _, s := range lost {
		for _, shard := range s.shards {
			d.with(shard, func(r *Replica, _ Moment, out *Effects) { r.Unlinked(s.session, errLate, out) })
		}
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

	d.spawn(func(ctx context.Context) {
		d.cfg.Logger.InfoContext(ctx, "mirror ended", "shard", s.shard, "session", id, "because", why)

		d.retryProposal(ctx, func(ctx context.Context) error {
			over := false
			d.Inspect(s.shard, func(r *Replica) { over = r.View().MirrorSession != id })
			if over {
				return nil
			}

			return errors.Join(errMirrored, d.cfg.Arbiter.OutOfSync(ctx, id, []segue.ShardID{s.shard}))
		})
	})
}

// pendingConfirm is a frame that a mirror has to confirm.
type pendingConfirm struct {
	shard segue.ShardID
	// The number of checks by [stream.watch] that found this frame the oldest unconfirmed one. It starts negative
	// for a large frame, which thus gets more time.
	checks int
}

// confirmChecks is the number of periodic checks after which a confirmation is late. Checks are counted instead of
// elapsed time so that a stall of this node, during which the confirmation may have arrived unread, counts only
// once.
const confirmChecks = 5

// expectConfirm notes that the mirror at the other end has to confirm a frame, and calls late if the confirmation
// is overdue. The limit is [Config].Confirm, plus as much again for each [MaxRecord] bytes of size.
func (s *stream) expectConfirm(shard segue.ShardID, size int, cfg *Config, late func()) {
	s.mu.Lock()
	defer s.mu.Unlock()

	s.mirror = true
	s.owed = append(s.owed, pendingConfirm{shard: shard, checks: -size / (MaxRecord / confirmChecks)})

	if !s.watched {
		s.watched = true

		time.AfterFunc(cfg.Confirm/confirmChecks, func() { s.watch(cfg, late) })
	}
}

// noteConfirm marks the oldest pending frame of a shard as confirmed. A shard's frames are confirmed in order.
func (s *stream) noteConfirm(shard segue.ShardID) {
	s.mu.Lock()
	defer s.mu.Unlock()

	if i := slices.IndexFunc(s.owed, func(d pendingConfirm) bool { return d.shard == shard }); i == 0 {
		s.owed = s.owed[1:]
	} else if i > 0 {
		s.owed = slices.Delete(s.owed, i, i+1)
	}
}

// cancelConfirms drops the pending confirmations of a shard whose mirror has ended.
func (s *stream) cancelConfirms(shard segue.ShardID) {
	s.mu.Lock()
	defer s.mu.Unlock()

	s.owed = slices.DeleteFunc(s.owed, func(d pendingConfirm) bool { return d.shard == shard })
}

// awaitsConfirm reports whether the other end is a mirror.
func (s *stream) awaitsConfirm() bool {
	s.mu.Lock()
	defer s.mu.Unlock()

	return s.mirror
}

// watch periodically checks the oldest pending confirmation, and calls late if it is overdue.
func (s *stream) watch(cfg *Config, late func()) {
	every, limit := max(cfg.Confirm/confirmChecks, 1), confirmChecks
	if cfg.Journal != nil { // a confirmation may wait for the mirror's store
		limit += int(cfg.DiskAllowance() / every)
	}

	s.mu.Lock()

	overdue := false
	s.watched = s.err == nil && len(s.owed) > 0

	if s.watched {
		s.owed[0].checks++
		overdue = s.owed[0].checks >= limit
	}

	if s.watched && !overdue {
		time.AfterFunc(every, func() { s.watch(cfg, late) })
	}

	s.mu.Unlock()

	if overdue {
		late()
	}
}
