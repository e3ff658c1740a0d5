package router

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/internal/wire"
	"github.com/segue-cluster/segue/node/internal/core/codec"
	"github.com/segue-cluster/segue/node/internal/core/pending"
)

// The bodies of CALL, REPLY and REDIRECT. They are part of the wire format: fields are never renamed or given
// another type.
type (
	callBody struct {
		Kind    string          `msgpack:"k"`
		Key     string          `msgpack:"y"`
		Request handoff.Request `msgpack:"q"`
		Hops    uint8           `msgpack:"h"`
		// Epoch is the shard's epoch as the caller knows it. A receiver whose Raft log is behind waits for it.
		Epoch segue.Epoch `msgpack:"e"`
	}
	replyBody struct {
		Reply   handoff.Reply `msgpack:"a"`
		Token   segue.Token   `msgpack:"t"`
		Refusal segue.Code    `msgpack:"r"`
		Detail  string        `msgpack:"d"`
		// Owner is the shard's owner. It differs from the responding node if that node forwarded the request.
		Owner segue.NodeID `msgpack:"o"`
	}
	redirectBody struct {
		Shard segue.ShardID `msgpack:"s"`
		Epoch segue.Epoch   `msgpack:"e"`
		Owner segue.NodeID  `msgpack:"o"`
	}
)

// An envelope is pooled scratch space for encoding and decoding bodies.
type envelope struct {
	call  callBody
	reply replyBody
	bytes []byte
}

// maxEnvelope is the largest buffer that is kept, in bytes.
const maxEnvelope = 64 << 10

// envelope returns an empty envelope, which the caller passes to releaseEnvelope.
func (rt *Router) envelope() *envelope {
	if e, ok := rt.envelopes.Get().(*envelope); ok {
		return e
	}

	return new(envelope)
}

func (rt *Router) releaseEnvelope(e *envelope) {
	if cap(e.bytes) <= maxEnvelope {
		*e = envelope{bytes: e.bytes[:0]}
		rt.envelopes.Put(e)
	}
}

// catchUpTimeout is how long a call waits for the log of this node to reach the epoch
// that its caller knows.
const catchUpTimeout = time.Second

// ServeCall answers a CALL of another node. It runs on the goroutine that reads
// the connection.
func (rt *Router) ServeCall(ctx context.Context, payload []byte, reply func(wire.FrameType, []byte)) {
	e := rt.envelope()
	defer rt.releaseEnvelope(e)

	c := &e.call
	if err := wire.Unmarshal(payload, c, codec.Limits()); err != nil {
		rt.sendReply(reply, replyBody{Refusal: segue.ErrBadRequest.Code(), Detail: err.Error()})

		return
	}

	addr := segue.Address{Kind: c.Kind, Key: c.Key}
	if err := addr.Validate(); err != nil || c.Request.Body.Name == "" {
		rt.sendReply(reply, replyBody{
			Refusal: segue.ErrBadRequest.Code(), Detail: fmt.Sprintf("call of %q on %s: %v", c.Request.Body.Name, addr, err),
		})

		return
	}

	// Peers may learn of this node from the Raft log before it has caught up itself.
	if rt.Lifecycle.Driver() == nil {
		rt.sendReply(reply, replyBody{
			Refusal: segue.ErrRetry.Code(), Detail: fmt.Sprintf("node %s has not started yet", rt.Name),
		})

		return
	}

	if err := rt.yielding(addr, c.Request.Body.Name, c.Request.Client == handoff.ClientID{}); err != nil {
		rt.sendReply(reply, replyBody{Refusal: segue.ErrRetry.Code(), Detail: err.Error()})

		return
	}

	shard := segue.ShardOf(addr, rt.Cluster.Shards())

	if route, _ := rt.Cluster.Route(shard, addr); route.Epoch < c.Epoch {
		late := *c
		rt.Background.Go(func() { rt.serveLate(ctx, shard, &late, reply) })

		return
	}

	rt.serveNow(shard, addr, c, reply)
}

// serveLate serves a call once this node has reached the caller's epoch, or after catchUpTimeout.
func (rt *Router) serveLate(ctx context.Context, shard segue.ShardID, c *callBody, reply func(wire.FrameType, []byte)) {
	ctx, cancel := context.WithTimeout(ctx, catchUpTimeout)
	defer cancel()

	addr := segue.Address{Kind: c.Kind, Key: c.Key}

	for {
		changed := rt.Cluster.Changed()
		if route, _ := rt.Cluster.Route(shard, addr); route.Epoch >= c.Epoch {
			break
		}

		select {
		case <-changed:
			continue
		case <-ctx.Done():
		}

		break
	}

	rt.serveNow(shard, addr, c, reply)
}

func (rt *Router) serveNow(shard segue.ShardID, addr segue.Address, c *callBody, reply func(wire.FrameType, []byte)) {
	t := rt.Pending.Add(shard, nil, func(o *pending.Outcome) {
		if !o.Redirect {
			rt.sendReply(reply, replyBody{Reply: o.Reply, Token: o.Token, Refusal: o.Refusal, Detail: o.Detail, Owner: o.Owner})

			return
		}

		b, err := wire.Marshal(&redirectBody{Shard: shard, Epoch: o.Epoch, Owner: o.Owner})
		if err != nil {
			rt.sendReply(reply, replyBody{Refusal: segue.ErrInternal.Code(), Detail: err.Error()})

			return
		}

		reply(wire.Redirect, b)
	})

	if rt.Host.Prompt(addr.Kind, c.Request.Body.Name) {
		rt.Host.RequestInline(shard, addr, &c.Request, t)
	} else {
		rt.Lifecycle.Driver().Request(shard, addr, &c.Request, t)
	}
}

// maxReplyBody leaves room in a frame for the ID of the call.
const maxReplyBody = wire.MaxPayload - 64

// sendReply encodes r and hands it to reply, which copies it.
func (rt *Router) sendReply(reply func(wire.FrameType, []byte), r replyBody) {
	e := rt.envelope()
	defer rt.releaseEnvelope(e)

	var err error

	e.reply = r
	e.bytes, err = wire.AppendMarshal(e.bytes, &e.reply)
	if err == nil && len(e.bytes) > maxReplyBody {
		err = fmt.Errorf("the reply has %d bytes, at most %d can be sent: %w", len(e.bytes), maxReplyBody, segue.ErrTooLarge)
	}

	if err != nil { // a refusal would deny that the request has run
		e.reply.Reply = handoff.Reply{Code: cmp.Or(r.Reply.Code, segue.CodeOf(err)), Detail: codec.Clip(err.Error())}
		e.reply.Detail = e.reply.Reply.Detail
		e.bytes, err = wire.AppendMarshal(e.bytes[:0], &e.reply)
	}

	if err != nil {
		rt.Log.Error("failed to encode a reply", "err", err)
	}

	reply(wire.Reply, e.bytes)
}

// callPeer sends a request to another node. If it returns nil, q.Outcome holds the response.
func (rt *Router) callPeer(
	ctx context.Context, owner segue.NodeID, q *Request, req *handoff.Request, epoch segue.Epoch,
) error {
	e := rt.envelope()
	defer rt.releaseEnvelope(e) // Do copies the bytes that it sends

	e.call = callBody{Kind: q.Addr.Kind, Key: q.Addr.Key, Request: *req, Epoch: epoch}

	var err error

	e.bytes, err = wire.AppendMarshal(e.bytes, &e.call)
	if err != nil {
		return fmt.Errorf("node %s: encode call: %w", owner, err)
	}

	t, body, err := rt.Cluster.Peers.Do(ctx, q.until, owner, wire.Call, e.bytes)
	if err != nil {
		if abandoned(ctx, q) && errors.Is(err, segue.ErrOutcomeUnknown) {
			rt.withdrawRemote(ctx, owner, q.Addr, req)
		}

		return fmt.Errorf("node %s: %w", owner, err)
	}

	switch t { //nolint:exhaustive // no other frame type answers a call
	case wire.Reply:
		r := &e.reply
		if err := wire.UnmarshalOpen(body, r, codec.Limits()); err != nil {
			return fmt.Errorf("node %s: %w: %w: %w", owner, ErrUnreadable, segue.ErrOutcomeUnknown, err)
		}

		q.Outcome = pending.Outcome{Reply: r.Reply, Token: r.Token, Refusal: r.Refusal, Detail: r.Detail, Owner: r.Owner}

		return nil
	case wire.Redirect:
		var r redirectBody
		if err := wire.UnmarshalOpen(body, &r, codec.Limits()); err != nil {
			return fmt.Errorf("node %s: redirect: %w: %w", owner, ErrUnreadable, err)
		}

		q.Outcome = pending.Outcome{Redirect: true, Owner: r.Owner, Epoch: r.Epoch}

		return nil
	}

	return fmt.Errorf("node %s responded to a call with %s: %w: %w: %w",
		owner, t, ErrUnreadable, segue.ErrOutcomeUnknown, segue.ErrUnsupported)
}

// RemoteOwner returns the node that serves a process, or zero if that is this node or unknown. It takes no lock.
func (rt *Router) RemoteOwner(of segue.Address) segue.NodeID {
	if shards := rt.Cluster.Shards(); shards > 0 {
		if route, _ := rt.Cluster.Route(segue.ShardOf(of, shards), of); route.Owner != rt.Cluster.ID() {
			return route.Owner
		}
	}

	return segue.NodeID{}
}
