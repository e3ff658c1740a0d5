package handoff

import (
	"context"
	"errors"
	"fmt"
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
		e.d.Inspect(shard, func(r *Replica) { highest = max(highest, protocol.StakeIn(r, e.session)) })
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
	e.each(func(r *Replica, _ *Effects) { protocol.Interrupted(r, e.session, why) })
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
			switch stake, waited := e.stake(), time.Since(began); {
			case stake == protocol.NoStake, waited > 2*maxPatience, stake == protocol.OwnersStake && waited > maxPatience:
				why = expired
			case stake == protocol.OwnersStake:
				why = e.d.cfg.Blame(ctx, e.peer)
			default:
				e.each(func(r *Replica, out *Effects) { protocol.Stalled(r, e.session, out) })
			}
		}

		cancel(why)
	}()

	return ctx, func() {
		cancel(nil)
		<-done
	}
}

// retryEmpty returns nil if a stream whose connections keep breaking without carrying data is worth another one.
func (e *farEnd) retryEmpty(ctx context.Context) error {
	switch e.stake() {
	case protocol.NoStake:
		return errNoProgress
	case protocol.OwnersStake:
		if err := e.d.cfg.Blame(ctx, e.peer); err != nil {
			return fmt.Errorf("%w, and %w", errNoProgress, err)
		}
	case protocol.FollowersStake:
	}

	clock.Pause(ctx, blamePause)

	return context.Cause(ctx)
}
