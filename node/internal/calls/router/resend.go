package router

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/cluster/placement"
	"github.com/segue-cluster/segue/internal/text/wiretext"
	"github.com/segue-cluster/segue/internal/wire"
	"github.com/segue-cluster/segue/node/internal/core/crashlog"
	"github.com/segue-cluster/segue/node/internal/process/host"
)

// If an owner dies during a request, the caller cannot tell whether the handler crashed it or it was killed from
// outside. A kill must not fail the request, so the request is resent to the next owner. In case it crashes that
// owner too, a mirrored process first gets a new mirror, and the number of crashes is limited.

// ErrPoisonRequest means that a request is not resent, because it may have crashed too many nodes.
var ErrPoisonRequest = errors.New(wiretext.PoisonRequest)

// lacksMirror reports whether a shard has no mirror, although the kind wants one and another host is available.
func (rt *Router) lacksMirror(t *ownership.Table, shard segue.ShardID, kind string) bool {
	k := rt.Kinds[kind]

	return k != nil && k.Mirrors > 0 && t.Shards[shard].Mirror.Session == 0 && len(placement.Hosts(t, placement.Any)) > 1
}

// mayResend returns an error if a request must not go to the next owner, or not yet, because earlier owners
// crashed while handling it.
func (rt *Router) mayResend(ctx context.Context, q *Request, next handoff.Peer) error {
	if len(q.Had)+len(q.Died) == 0 {
		return nil
	}

	alone, undecided := false, false

	rt.Cluster.Table(func(t *ownership.Table) {
		undecided = q.Sender != (segue.Address{}) && q.Undecided(t)
		if undecided {
			return
		}

		q.Update(t, next)
		alone = rt.lacksMirror(t, q.shard, q.Addr.Kind)
	})

	if undecided {
		return fmt.Errorf("%s: node %s was suspended while it had the message; waiting until it resumes or is fenced: %w",
			q.Addr, q.Suspended(), segue.ErrRetry)
	}

	limit := crashlog.MaxCrashes
	if q.Sender != (segue.Address{}) && rt.Durable[q.Addr.Kind] {
		limit = crashlog.MaxDurableCrashes
	}

	if len(q.Died) >= limit {
		return fmt.Errorf("%s: %s crashed or became unresponsive while handling the request, so it is not retried: %w; "+
			"check their logs: %w", q.Addr, strings.Join(q.Died, " and "), ErrPoisonRequest, segue.ErrOutcomeUnknown)
	}

	early := alone && q.AwaitsMirror()
	if err := rt.recordCrashes(ctx, q, next, early); err != nil {
		return err
	}

	if early {
		return fmt.Errorf("%s: its owner died while handling the request, and the new owner has no mirror yet: %w", q.Addr, segue.ErrRetry)
	}

	return nil
}

// recordCrashes stores a message's crash history in the sending process, because this node may crash too or the
// sender may move. The history includes the next owner, unless early says that the message is not sent yet.
func (rt *Router) recordCrashes(ctx context.Context, q *Request, next handoff.Peer, early bool) error {
	if q.Sender == (segue.Address{}) {
		return nil
	}

	c := crashlog.History{Had: slices.Clone(q.Had), Died: q.Died}
	if !early {
		c.Suspect(next)
	}

	b, err := wire.Marshal(&c)
	if err != nil || bytes.Equal(b, q.Stored()) {
		return err
	}

	if next.Node == rt.Cluster.ID() && !early {
		rt.AwaitMirror(ctx, q.Sender)
	}

	if _, err := rt.RecordAttempt(ctx, q.Sender, host.Attempt{Message: q.ID, Note: b}); err != nil {
		return fmt.Errorf("%s: the sender failed to record the retry: %w: %w", q.Addr, segue.ErrRetry, err)
	}

	q.SetStored(b)

	return nil
}

// AwaitMirror waits until a process has a mirror, if its kind wants one and another host is available. Without a
// mirror, the attempts that the process records would be lost if this node crashed.
func (rt *Router) AwaitMirror(ctx context.Context, of segue.Address) {
	ctx, cancel := context.WithTimeout(ctx, crashlog.MirrorWait)
	defer cancel()

	shard := segue.ShardOf(of, rt.Cluster.Shards())
	// After the timeout, continue without a mirror.
	_ = rt.Cluster.Until(ctx, func(t *ownership.Table) bool { return !rt.lacksMirror(t, shard, of.Kind) })
}

// RecordAttempt stores in a process, and thereby in its mirror, that a message or timer that may have crashed a
// node is about to be retried. It returns the ID of the timer to fire, if any.
func (rt *Router) RecordAttempt(ctx context.Context, of segue.Address, next host.Attempt) (timer string, err error) {
	b, err := wire.Marshal(&next)
	if err != nil {
		return "", fmt.Errorf("record an attempt of %s: %w", of, err)
	}

	reply, err := rt.Write(ctx, of, host.AttemptMessage, b)
	if err == nil {
		timer, err = host.DecodeTimerID(&reply)
	}

	return timer, err
}
