package handoff

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff/internal/frame"
	"github.com/segue-cluster/segue/internal/base/clock"
)

// A Switcher records the replacement of mirrors in the Raft log. Like those of an [Arbiter], its methods block
// until the outcome is known, and are retried after an error.
type Switcher interface {
	// Switch assigns the target of a pairing as the mirror of shards, ends their current
	// mirrors, and then opens the pairing. It reports for which shards the log has opened it, even if it has
	// ended since.
	Switch(ctx context.Context, s Session, shards []MirroredShard) (opened []bool, err error)
	// Adopt makes this node, a standby with a complete copy, the owner of a shard whose fenced owner has no heir.
	// It records no loss, and returns nil once the shard has left the given epoch.
	Adopt(ctx context.Context, shard ShardEpoch) error
}

// A MirroredShard is a shard with the ID of the session that created its current mirror, or 0 if the mirror has
// ended.
type MirroredShard struct {
	ShardEpoch

	Mirror segue.SessionID
}

// maxStandbyAttempts is the number of consecutive failures with one standby after which the old mirror is ended
// without a replacement, so that a stopping node does not wait forever. With the default backoff the attempts take
// 15 s. If the standby is dead, the leader has stopped assigning it by then, so the old mirror is not ended
// because of it.
const maxStandbyAttempts = 4

// forgetStandbyAfter is the time without an attempt after which the failures with a standby no longer count.
const forgetStandbyAfter = 2 * time.Minute

var errNoStandby = errors.New("the target cannot be a standby")

// MayAdopt reports whether this node is a standby with a complete copy of a shard, although the log does not list
// it as the mirror yet. The leader must not declare such a shard lost.
func (d *Driver) MayAdopt() bool { return d.adoptable.Load() > 0 }

// Skipped must be called before a Raft snapshot is applied. It drops this node's standby copies, which may be
// stale: an entry that the snapshot skips may have let their owners acknowledge writes without waiting for this
// node.
func (d *Driver) Skipped() {
	for shard := range segue.ShardID(d.cfg.Shards) {
		d.with(shard, func(r *Replica, _ Moment, out *Effects) { r.StandDown(out) })
	}
}

// replacement plans the next step of a shard whose mirror should be at another node. The caller holds the shard's
// lock.
func (d *Driver) replacement(s *slot, to Peer, now time.Time) (sessionKey, bool) {
	v, why := s.replica.BorrowView(), "the shard moves to another node"

	if now.Sub(s.standbys.until) > forgetStandbyAfter {
		s.standbys = backoff{}
	}

	switch b := &s.standbys; {
	case d.cfg.Switcher == nil || !v.Redundant || v.Unread || !s.replica.MayUseStandby():
	case b.holds(to, now):
		return sessionKey{}, false
	case b.with != to || b.attempts < maxStandbyAttempts:
		return sessionKey{to: to, pair: true, standby: true}, true
	default:
		why = "its replacement could not be synchronized first"
	}

	if moves := to == v.Assigned && !v.Held; moves || !v.MirrorMayStay {
		d.outOfSync(s, &Effect{Session: v.MirrorSession, Detail: why})
	}

	return sessionKey{}, false
}

// standbyReady checks the WELCOME of a standby and aborts the shards that it did not accept.
func (x *session) standbyReady(w *frame.WelcomeBody) error {
	if !w.Standby {
		x.unretryable.Store(true)

		return errNoStandby
	}

	for _, shard := range x.shards {
		if !slices.Contains(w.Shards, shard) {
			x.d.with(shard, func(r *Replica, _ Moment, out *Effects) { r.Retreat(x.id, "the standby is not ready", false, out) })
		}
	}

	return nil
}

// withdraw carries out the [EffectAbort] of an unlogged pairing. The caller holds the shard's lock.
func (d *Driver) withdraw(s *slot, e Effect) {
	to, x := s.replica.Session().To, d.session(s, e.Session)
	culprit := e.Process != (segue.Address{})
	// If the standby is also the shard's assigned owner and has refused the whole shard, the shard is held, as it
	// would be if the same node had refused the handoff itself.
	hold := e.Hold && !culprit && s.replica.View().Assigned == to
	unretryable := !hold && (e.Hold || culprit || (x != nil && x.unretryable.Load()))

	d.spawn(func(ctx context.Context) {
		d.cfg.Logger.InfoContext(ctx, "mirror replacement failed",
			"shard", s.shard, "session", e.Session, "to", to.Node, "because", e.Detail)

		if hold {
			d.retryProposal(ctx, func(ctx context.Context) error { return d.cfg.Arbiter.Hold(ctx, s.shard, e.Detail, "") })
		}

		defer s.lock().Unlock()

		d.step(s, func(r *Replica, at Moment, out *Effects) { r.WithdrawPairing(e.Session, at, out) })

		if unretryable {
			s.standbys = backoff{with: to, attempts: maxStandbyAttempts, until: time.Now()}
		}
	})
}

// logStandby carries out the [EffectCommit] of an unlogged pairing: the owner proposes the switch of mirrors, and
// a standby whose owner was fenced proposes to adopt the shard. The caller holds the shard's lock.
func (d *Driver) logStandby(s *slot, id segue.SessionID) {
	at := ShardEpoch{Shard: s.shard, Epoch: s.replica.ReplacementEpoch()}

	x := d.session(s, id)
	if x == nil {
		d.spawn(func(ctx context.Context) {
			d.cfg.Logger.WarnContext(ctx, "owner was fenced during a mirror switch; adopting its shard", "shard", at.Shard, "session", id)
			d.retryProposal(ctx, func(ctx context.Context) error { return d.cfg.Switcher.Adopt(ctx, at) })
		})

		return
	}

	x.mu.Lock()
	x.switches = append(x.switches, MirroredShard{ShardEpoch: at, Mirror: s.replica.View().MirrorSession})
	first := len(x.switches) == 1
	x.mu.Unlock()

	if first {
		d.spawn(x.switchAll)
	}
}

// openForOwner proposes the Open of a standby's pairing for as long as [Replica.OpensForOwner] holds. The caller holds the shard's lock.
func (d *Driver) openForOwner(s *slot) {
	session, at := s.replica.Session(), ShardEpoch{Shard: s.shard, Epoch: s.replica.ReplacementEpoch()}
	if s.opening == session.ID {
		return
	}

	s.opening = session.ID

	due := func() bool {
		defer s.lock().Unlock()

		is := s.replica.Session().ID == session.ID && s.replica.OpensForOwner()
		if !is && s.opening == session.ID {
			s.opening = 0
		}

		return is
	}

	d.spawn(func(ctx context.Context) {
		for due() {
			_, _ = d.cfg.Arbiter.Open(ctx, session, []ShardEpoch{at}) // the local log shows the outcome

			if !clock.Pause(ctx, proposeRetry) {
				return
			}
		}
	})
}

// switchAll proposes the queued switches in batches until none is left.
func (x *session) switchAll(ctx context.Context) {
	for batch := x.nextSwitches(0); len(batch) > 0; batch = x.nextSwitches(len(batch)) {
		var opened []bool

		x.d.retryProposal(ctx, func(ctx context.Context) (err error) {
			opened, err = x.d.cfg.Switcher.Switch(ctx, x.about(), batch)

			return err
		})

		for i, ok := range opened {
			if !ok {
				x.d.with(batch[i].Shard, func(r *Replica, at Moment, out *Effects) { r.WithdrawPairing(x.id, at, out) })
			}
		}
	}
}

// nextSwitches removes the decided switches from the queue and returns the rest.
func (x *session) nextSwitches(decided int) []MirroredShard {
	x.mu.Lock()
	defer x.mu.Unlock()

	x.switches = x.switches[decided:]

	return x.switches
}

// full reports whether a stream that the shard's turns depend on has reached its backlog limit. That is normally
// link, the stream of the replica's latest session. If that session is or was with a standby, the stream to the
// current mirror counts, and link counts only while the pairing is unlogged. The caller holds the shard's lock.
func (s *slot) full(link *stream) bool {
	r, full := s.replica, link != nil && link.full()
	if !r.Mirrored() || !r.Session().Pair || r.Session().ID == r.View().MirrorSession {
		return full
	}

	mirror := s.links[r.View().MirrorSession]

	return (full && r.Unlogged()) || (mirror != nil && mirror.full())
}
