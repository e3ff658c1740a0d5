package router

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/cluster"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/internal/base/clock"
	"github.com/segue-cluster/segue/node/internal/core/ahead"
	"github.com/segue-cluster/segue/node/internal/core/kind"
	"github.com/segue-cluster/segue/node/internal/core/lifecycle"
	"github.com/segue-cluster/segue/node/internal/core/peer"
	"github.com/segue-cluster/segue/node/internal/core/pending"
	"github.com/segue-cluster/segue/node/internal/process/host"
)

// Router delivers requests to the owners of their processes.
type Router struct {
	Name        segue.NodeName
	Cluster     *cluster.Cluster
	Kinds       map[string]*kind.Kind // by primary name, not by alias
	Durable     map[string]bool       // the kinds that this node stores
	Host        *host.Host
	Pending     *pending.Table
	Lifecycle   *lifecycle.State
	Peers       *peer.Client
	Contracts   *peer.Contracts
	Ahead       *ahead.Mover
	Log         *slog.Logger
	CallTimeout time.Duration
	Background  *sync.WaitGroup              // goroutines that the node waits for at its end
	Caller      func(context.Context) string // returns the trace context of a call
	Observe     func(error)                  // counts the outcome of a call

	Sessions  *Sessions
	Refusals  Refusals
	replies   replySizes
	envelopes sync.Pool // of *envelope
	requests  sync.Pool // of *Request

	withdrawals atomic.Int32 // under way to other nodes
}

// Bounds of the pause between retries.
const (
	minBackoff = 2 * time.Millisecond
	MaxBackoff = 100 * time.Millisecond
)

// Backoff returns the delays between the retries of a request to another node.
func Backoff() clock.Backoff { return clock.Backoff{Min: minBackoff, Max: MaxBackoff} }

// Call delivers a request to the owner of its process, and leaves the reply in q.Outcome. It retries as long as
// the request has certainly not run or would be deduplicated.
func (rt *Router) Call(ctx context.Context, q *Request) error {
	var ok bool

	q.began = time.Now()
	q.until, ok = ctx.Deadline()
	if !ok {
		q.until = q.began.Add(rt.CallTimeout)
	}

	if q.Handler != nil {
		q.Handler.NoteCall(q.began)
	}

	// An expired request is not sent, because it might still run.
	if ctx.Err() != nil {
		return rt.deadlineExceeded(ctx, q, errNotSent, nil)
	}

	if err := rt.awaitStart(ctx, q); errors.Is(err, lifecycle.ErrStopped) {
		return fmt.Errorf("%s: %w", q.Addr, err)
	} else if err != nil {
		return rt.deadlineExceeded(ctx, q, err, nil)
	}

	if err := rt.yielding(q.Addr, q.Body.Name, q.ReadOnly); err != nil {
		rt.Observe(err)

		return err
	}

	err := rt.send(ctx, q)
	if err != nil {
		err = rt.loadOnMiss(ctx, q, err)
	}

	if r := &q.Outcome.Reply; err == nil && r.Code != "" {
		err = kind.ReplyError(rt.Kinds, q.Addr.Kind, r)
		if r.Code != segue.ErrHandler.Code() && r.Code != segue.ErrPoisoned.Code() { // the handler succeeded
			err = ReplyFailed(q.ReadOnly, err)
		}
	}

	rt.Observe(err)

	return err
}

// send gives a request an ID, and retries it. If the process cannot track another client session, send backs off
// until one of its existing sessions is free.
func (rt *Router) send(ctx context.Context, q *Request) error {
	backoff := Backoff()

	for {
		req := handoff.Request{Want: q.Want, Trace: rt.Caller(ctx), Callers: q.Callers}
		q.first = time.Time{}

		sess := rt.identify(q, &req)
		if sess == nil {
			return rt.retry(ctx, q, &req)
		}

		err := rt.retryIn(ctx, sess, q, &req)
		if !errors.Is(err, segue.ErrBusy) || errors.Is(err, segue.ErrOutcomeUnknown) || !q.sleep(ctx, backoff.Next()) {
			return err
		}
	}
}

// retryIn calls retry for a request in a client session. It releases the session even if a handler that runs on
// this goroutine calls runtime.Goexit.
func (rt *Router) retryIn(ctx context.Context, sess *session, q *Request, req *handoff.Request) (err error) {
	err = segue.ErrOutcomeUnknown
	defer func() { rt.Sessions.done(q.Addr, sess, q.began, err) }()

	return rt.retry(ctx, q, req)
}

// awaitStart waits until calls can be made.
func (rt *Router) awaitStart(ctx context.Context, q *Request) error {
	if rt.Lifecycle.Driver() != nil {
		return nil
	}

	ctx, cancel := q.bounded(ctx)
	defer cancel()

	err := rt.Lifecycle.Wait(ctx)
	q.began = time.Now()

	return err
}

// anyContent is the digest of a call whose retries may differ in content. Without a digest, the owner would take an ID with
// an empty reply for that of a sent message, and forget it sooner.
const anyContent = 1

// identify sets a request's shard and the ID that deduplicates its retries. It returns the client session that it
// has taken, or nil.
func (rt *Router) identify(q *Request, req *handoff.Request) *session {
	if !q.ReadOnly && q.ID == (handoff.ClientID{}) {
		sess := rt.Sessions.take(q.Addr, rt.Cluster.Shards())
		req.Client = rt.Sessions.id(sess)
		req.N = sess.next
		req.Base = sess.next
		q.shard = sess.shard

		return sess
	}

	q.shard = segue.ShardOf(q.Addr, rt.Cluster.Shards())
	if !q.ReadOnly {
		req.Client = q.ID
		req.N = 1
		req.Base = 1
		req.Digest = q.Digest

		if q.Digest == 0 && q.Want != host.WantNothing {
			req.Digest = anyContent
		}
	}

	return nil
}

// retry sends a request until it gets a reply, fails permanently or times out. A nil error means that the request
// ran, so its client session can advance.
func (rt *Router) retry(ctx context.Context, q *Request, req *handoff.Request) error {
	now, backoff := q.began, Backoff()

	var (
		hint    segue.NodeID
		guided  bool  // hint came from Cluster.Guide: a node with a current table, not necessarily the owner
		last    error // the latest attempt's error
		unknown error // set once an attempt of a write may have run
	)

	for {
		req.Age, req.Deadline = q.age(now), int64(q.until.Sub(now))

		err := rt.tryWithinMemory(ctx, q, req, hint)
		hint = segue.NodeID{}
		wait := backoff.Next()

		switch o := &q.Outcome; {
		case err == nil && o.Redirect:
			err = fmt.Errorf("%s: its owner is changing: %w", q.Addr, segue.ErrRetry)
			rt.Refusals.refused(q, now, err)

			if wait == minBackoff || guided {
				hint = o.Owner // follow this redirect at once; later ones back off
			}
		case err == nil && o.Refusal != "":
			err = rt.refused(ctx, q, o)
			rt.Refusals.refused(q, now, err)
		case err == nil:
			rt.Refusals.answered(q)

			return nil
		}

		last = err
		if errors.Is(err, segue.ErrOutcomeUnknown) && !q.ReadOnly {
			unknown = segue.ErrOutcomeUnknown
		}

		switch {
		case q.awaitsMemory(err, now):
			wait = MaxBackoff
		case errors.Is(err, errAwaitsShard):
			wait = min(wait, shardPoll)
		case !Retryable(err):
			rt.Refusals.answered(q)

			return withUnknownOutcome(err, unknown)
		}

		guided = false
		if hint.IsZero() {
			if !q.sleep(ctx, wait) {
				return rt.deadlineExceeded(ctx, q, last, unknown)
			}

			hint = rt.Cluster.Guide()
			guided = !hint.IsZero()
		}

		q.tried(now, unknown)
		now = time.Now()
	}
}

// try sends a request once, to the hinted node or else to the owner. If it returns nil, q.Outcome holds the
// response.
func (rt *Router) try(ctx context.Context, q *Request, req *handoff.Request, hint segue.NodeID) error {
	if err := rt.Lifecycle.Err(); err != nil {
		return fmt.Errorf("%s: %w", q.Addr, err)
	}

	route, quarantined := rt.Cluster.Route(q.shard, q.Addr)
	if route.Owner.IsZero() {
		return fmt.Errorf("shard %d has no owner: %w", q.shard, segue.ErrRetry)
	}

	if err := rt.mayResend(ctx, q, handoff.Peer{Node: route.Owner, Inc: route.Inc}); err != nil {
		return err
	}

	owner := route.Owner

	switch {
	case !hint.IsZero():
		owner = hint
	case route.Away:
		return ownerAway(rt.Cluster, q.shard, owner)
	}

	req.Body = q.Body

	q.asked, q.early = owner, false
	if quarantined {
		q.asked = segue.NodeID{}
	}

	if owner == rt.Cluster.ID() || (!quarantined && rt.Lifecycle.Driver().Forwards(q.shard)) {
		return rt.callLocal(ctx, q, req)
	}

	var err error
	req.Body, err = rt.bodyFor(ctx, owner, q)
	if err != nil {
		return err
	}

	remote := handoff.Peer{Node: owner, Inc: route.Inc}

	err = rt.callPeer(ctx, owner, q, req, route.Epoch)

	switch {
	case err == nil:
		q.Clear(remote)
	case owner != route.Owner || !errors.Is(err, segue.ErrOutcomeUnknown):
	case silent(err): // the owner stalled or was cut off, so no attempt of this request crashed it
		q.Clear(remote)
	case time.Now().Before(q.until): // a timeout is no evidence of a crash
		q.Suspect(remote)
	}

	return err
}

func (rt *Router) callLocal(ctx context.Context, q *Request, req *handoff.Request) error {
	t := rt.Pending.Add(q.shard, &q.Waiter, nil)

	if q.Inline {
		rt.Host.RequestInline(q.shard, q.Addr, req, t)
	} else {
		rt.Lifecycle.Driver().Request(q.shard, q.Addr, req, t)
	}

	if !rt.Pending.Wait(ctx, t, &q.Waiter, time.Duration(req.Deadline), q.until) {
		if abandoned(ctx, q) {
			rt.withdraw(q.Addr, func(queued handoff.Ticket, _ *handoff.Request) bool { return queued == t })
		}

		return fmt.Errorf("%s: %w", q.Addr, segue.ErrOutcomeUnknown)
	}

	return nil
}
