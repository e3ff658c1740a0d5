package router

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/text/wiretext"
	"github.com/segue-cluster/segue/node/internal/core/ahead"
	"github.com/segue-cluster/segue/node/internal/core/contract"
	"github.com/segue-cluster/segue/node/internal/core/peer"
	"github.com/segue-cluster/segue/node/internal/core/pending"
)

const (
	// The longest pause of a call that waits for its shard.
	shardPoll = 20 * time.Millisecond
	// How long a call waits for a rollout to start, only to get the new fields of its reply.
	replyPatience = time.Second
	// The limit on the whole wait of a call once a hook is running.
	hookPatience = 10 * time.Second
)

var errAwaitsShard = fmt.Errorf("waiting for its shard to move to this release: %w", segue.ErrNotYetServed)

// Unserved reports whether a call has failed because an owner is on another release, perhaps within its handler.
func Unserved(err error) bool {
	return errors.Is(err, segue.ErrNotYetServed) || (err != nil && wiretext.NotYetServed(err.Error()))
}

// A need is why a request should not run on an owner's release. Later ones weigh more.
type need uint8

const (
	needsNothing need = iota
	needsReply        // the caller would miss fields of the reply or of events
	needsField        // the owner would ignore a value of the message
	needsHandler      // the owner lacks the handler or stream
)

// needOf returns what a request needs that an owner lacks. The offer may be nil.
func (q *Request) needOf(owner *peer.Offer) need {
	if owner == nil || owner.Lacks == nil {
		return needsNothing
	}

	call, name := cmp.Or(q.Query, q), ""
	if call.Handler != nil {
		name = call.Handler.FullName
	}

	switch lacks := owner.Lacks; {
	case lacks[name] == contract.Whole, lacks[q.Stream] == contract.Whole:
		return needsHandler
	case lacks[name] == contract.Fields && call.Message.Loses(&call.Body, owner.Heads[name]):
		return needsField
	case lacks[name] == contract.Fields && owner.Heads[name] > schema.Version(call.Body.Version): // only the owner knows what it drops
		return needsReply
	case lacks[contract.Reply(name)] != contract.Nothing && q.Sender == (segue.Address{}), lacks[q.Stream] != contract.Nothing:
		return needsReply
	}

	return needsNothing
}

// bodyFor returns the body in a version that the owner reads, because the newer release converts. If the request needs something
// that the owner lacks, and a rollout can move its shard here, it returns errAwaitsShard instead.
func (rt *Router) bodyFor(ctx context.Context, owner segue.NodeID, q *Request) (handoff.Body, error) {
	if q.Handler == nil && q.Stream == "" {
		return q.Body, nil
	}

	if err := rt.greet(ctx, owner, q); err != nil {
		return handoff.Body{}, fmt.Errorf("%s: %w: %w", q.Addr, segue.ErrRetry, err)
	}

	offer := rt.Contracts.Of(owner)

	n := q.needOf(offer)
	if n != needsNothing {
		switch p := rt.prospect(ctx, q, n); {
		// The owner forwards the request, or refuses it until its process has moved. The whole shard may take longer, or wait
		// for the turn that makes this call.
		case p == ahead.Moving && (n == needsHandler || q.Handler != nil):
			q.early = true

			return q.Body, nil
		case p != ahead.Stays:
			return handoff.Body{}, fmt.Errorf("%s: %w", q.Addr, errAwaitsShard)
		case n == needsReply && q.Handler != nil:
			rt.Ahead.Dropped(contract.Reply(q.Handler.FullName))
		}
	}

	return rt.convert(q, owner, offer, n)
}

// convert returns the body of a request that is to run on an owner's release.
func (rt *Router) convert(q *Request, owner segue.NodeID, offer *peer.Offer, n need) (handoff.Body, error) {
	body := q.Body
	if q.Message == nil || (q.Message.Head() == q.Message.Oldest && (offer == nil || offer.Lacks == nil)) {
		return body, nil
	}

	var err error

	v, known := rt.Peers.Head(owner, q.Message.Name())

	switch {
	case n == needsField:
		err = rt.Offer(q, &body, v)
	case known:
		err = unconvertible(q.Message.Downgrade(&body, v))
	}

	if !known && offer != nil && offer.Lacks[q.Message.Name()] == contract.Fields {
		body = handoff.Body{Name: body.Name} // the owner expects no content, and would hold the request back for it
	}

	return body, err
}

// greet connects to an owner that may be on another release, unless it has announced its versions.
func (rt *Router) greet(ctx context.Context, owner segue.NodeID, q *Request) error {
	if rt.Peers.Knows(owner) {
		return nil
	}

	same := q.Message == nil || q.Message.Head() == q.Message.Oldest
	rt.Cluster.Table(func(t *ownership.Table) { same = same && t.Members[owner].Release == rt.Name.Release })

	if same {
		return nil
	}

	ctx, cancel := q.bounded(ctx)
	defer cancel()

	return rt.Cluster.Greet(ctx, owner)
}

// Offer converts the message of q to the version of an older owner.
func (rt *Router) Offer(q *Request, b *handoff.Body, to schema.Version) error {
	return unconvertible(q.Message.Offer(b, to, rt.Ahead.Drop))
}

func unconvertible(err error) error {
	if err == nil {
		return nil
	}

	return fmt.Errorf("convert the message for the owner's older release: %w: %w", segue.ErrNotYetServed, err)
}

// prospect asks for the shard of a request. The call has its full time once the rollout has started.
func (rt *Router) prospect(ctx context.Context, q *Request, n need) ahead.Prospect {
	if q.asked.IsZero() {
		return ahead.Stays
	}

	p, waited := rt.Ahead.Need(ctx, q.shard, q.asked), time.Since(q.began)
	_, limited := ctx.Deadline()
	unstarted := p == ahead.Expected || p == ahead.Prepared

	switch {
	case n == needsReply && (waited > time.Until(q.until) || (unstarted && waited > replyPatience)):
		return ahead.Stays // a reply with default values is better than none
	case p == ahead.Prepared && waited > hookPatience:
		return ahead.Stays
	case unstarted && !limited:
		q.until = time.Now().Add(rt.CallTimeout)
	}

	return p
}

// refused turns a refusal into an error. A request that this release defines and the owner's does not gets
// [segue.ErrNotYetServed], or waits for its shard.
func (rt *Router) refused(ctx context.Context, q *Request, o *pending.Outcome) error {
	err := segue.FromCode(o.Refusal, o.Detail)

	undefined := o.Refusal == segue.ErrUnknownMessage.Code() || o.Refusal == segue.ErrUnknownKind.Code()
	if !undefined && !slices.Contains([]segue.Code{segue.ErrKindNotServed.Code(), segue.ErrNotYetServed.Code()}, o.Refusal) {
		return err
	}

	n := q.needOf(rt.Contracts.Of(q.asked))
	k := rt.Kinds[q.Addr.Kind]

	switch {
	case q.early, n != needsNothing && rt.prospect(ctx, q, needsHandler) != ahead.Stays: // the move may have been aborted
		return fmt.Errorf("%s: %w", q.Addr, errAwaitsShard)
	case undefined && k != nil && k.Handlers[q.Body.Name] != nil:
		return fmt.Errorf("%s: the owner's release does not define it: %w", q.Addr, segue.ErrNotYetServed)
	case n == needsHandler && o.Refusal == segue.ErrKindNotServed.Code():
		return fmt.Errorf("%w; %s", err, segue.ErrNotYetServed.Error()) // keeps its code
	}

	return err
}
