package handoff

import (
	"context"
	"errors"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff/internal/protocol"
	"github.com/segue-cluster/segue/internal/base/clock"
)

// A timeout does not show which end of a stream has failed. If it is the owner, dropping the mirror would leave all later
// writes on the sick machine. So a stream on which a mirror depends is given up only if the follower is at fault. See
// docs/internals/mirrors.md.

const (
	// How long an owner waits for a follower while neither is known to be at fault. A follower waits twice as
	// long, so that it is never the one to give up.
	maxPatience = 30 * time.Second
	// The time between two inquiries about a broken stream.
	blamePause = 100 * time.Millisecond
)

var errYielding = errors.New("this node is giving its shards to their mirrors")

// A farEnd is the peer of a stream, with the session and the shards that the stream serves.
type farEnd struct {
	d       *Driver
	peer    Peer
	session segue.SessionID
	shards  []segue.ShardID
}

// stake returns the highest stake that any shard has in the stream.
func (e *farEnd) stake() (highest protocol.Stake) {
	if e.d.cfg.Blame == nil {
		return protocol.NoStake
	}

	for _, shard := range e.shards {
		e.d.Inspect(shard, func(r *Replica) { highest = max(highest, r.StakeIn(e.session)) })
	}

	return highest
}

func (e *farEnd) each(f func(r *Replica, out *Effects)) {
	for _, shard := range e.shards {
		e.d.with(shard, func(r *Replica, _ Moment, out *Effects) { f(r, out) })
	}
}

// interrupted tells the replicas why the stream's connection broke, or with nil that it has been replaced.
func (e *farEnd) interrupted(why error) {
	e.each(func(r *Replica, _ *Effects) { r.Interrupted(e.session, why) })
}

// whileAwaited returns a context that ends when a broken stream should be given up: after the time least, unless a mirror
// depends on the stream. The caller must call the returned function.
func (e *farEnd) whileAwaited(ctx context.Context, least time.Duration, expired error) (context.Context, func()) {
	ctx, cancel := context.WithCancelCause(ctx)
	done := make(chan struct{})

	go func() {
		defer close(done)

		why := error(nil)

		for began, pause := time.Now(), least; why == nil && clock.Pause(ctx, pause); pause = blamePause {
			why = e.giveUp(ctx, time.Since(began), expired)
		}

		cancel(why)
	}()

	return ctx, func() {
		cancel(nil)
		<-done
	}
}

// giveUp returns why a stream that has been failing for some time should be given up, or nil while a mirror depends on it.
func (e *farEnd) giveUp(ctx context.Context, waited time.Duration, expired error) error {
	switch stake := e.stake(); {
	case stake == protocol.NoStake, waited > 2*maxPatience, stake == protocol.OwnersStake && waited > maxPatience:
		return expired
	case stake == protocol.OwnersStake:
		why := e.d.cfg.Blame(ctx, e.peer)
		if why == nil {
			return nil
		}

		e.each(func(r *Replica, out *Effects) { r.Blamed(e.session, out) })

		if e.stake() != protocol.FollowersStake {
			return why
		}

		e.d.cfg.Logger.WarnContext(ctx, "target is unreachable; aborting the move", "session", e.session, "to", e.peer.Node, "why", why)
	}

	e.each(func(r *Replica, out *Effects) { r.Stalled(e.session, out) })

	return nil
}
