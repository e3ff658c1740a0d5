package router

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"reflect"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/internal/base/clock"
	"github.com/segue-cluster/segue/internal/base/membudget"
	"github.com/segue-cluster/segue/node/internal/core/codec"
	"github.com/segue-cluster/segue/node/internal/core/crashlog"
	"github.com/segue-cluster/segue/node/internal/core/kind"
	"github.com/segue-cluster/segue/node/internal/core/pending"
	"github.com/segue-cluster/segue/node/internal/process/host"
)

// Encode sets the address and the message of q. The reply type is the one that the caller expects.
func (q *Request) Encode(addr segue.Address, h *kind.Handler, message any, reply reflect.Type) (err error) {
	// Check before sending, or a write would take effect although its caller gets an error.
	if h.Reply != nil && reply != h.ReplyType {
		return fmt.Errorf("%s replies to %q with *%s, not *%s: %w", addr, h.Name, h.ReplyType, reply, segue.ErrBadRequest)
	}

	q.Body, err = codec.EncodeBody(h.Name, h.Message, message)
	if err != nil {
		return err
	}

	q.Addr = addr
	q.ReadOnly = h.Query
	q.Handler, q.Message = h, h.Message
	if h.Reply != nil {
		q.Want = uint32(h.Reply.Head())
	}

	return nil
}

// A Request is a call on its way to the owner of its process, with its outcome. Requests are pooled.
type Request struct {
	pending.Waiter
	crashlog.History

	Addr     segue.Address
	shard    segue.ShardID // the shard of Addr
	ReadOnly bool
	Inline   bool // the calling goroutine may run the turn of a local process
	Body     handoff.Body
	Message  *codec.Schema // schema of Body; nil if it has no content or is JSON
	Handler  *kind.Handler // nil if this release does not define the message
	Want     uint32
	ID       handoff.ClientID // deduplicates the request, see [host.OnceID]; zero if a client session does
	Digest   uint64           // digest of Body, if a caller chose the ID; see [handoff.Request]

	// A built-in request may read a stream, named as its schema is, and run a query.
	Stream string
	Query  *Request

	asked segue.NodeID // the owner of the latest attempt; zero for a quarantined process
	early bool         // that attempt was meant for the release to which its shard was moving

	Sender  segue.Address // set for a message between processes
	Callers string        // the processes whose handlers wait for this request; see [handoff.Request]

	// Memory, if set, is grown to cover the reply and its conversion to JSON. The caller releases it once that is written.
	Memory       *membudget.Claim
	refusedReply int // the size of a reply that Memory has refused

	began time.Time // when it was first sent
	first time.Time // start of the first attempt that may have run; zero if none
	until time.Time // the deadline

	waited time.Duration // added to its age
}

// bounded gives ctx the deadline of a request, if it has none.
func (q *Request) bounded(ctx context.Context) (context.Context, context.CancelFunc) {
	if _, ok := ctx.Deadline(); ok {
		return ctx, func() {}
	}

	return context.WithDeadline(ctx, q.until)
}

// age returns the nanoseconds since the first attempt that may have run, plus q.waited.
func (q *Request) age(now time.Time) int64 {
	if q.first.IsZero() {
		return int64(q.waited)
	}

	return int64(now.Sub(q.first) + q.waited)
}

// tried records the start of an unanswered attempt, if it is the first that may have run. A redirected attempt
// counts, because the node may have forwarded the request before it redirected.
func (q *Request) tried(at time.Time, unknown error) {
	if q.first.IsZero() && (unknown != nil || q.Outcome.Redirect) {
		q.first = at
	}
}

// sleep waits for d. It reports false if ctx ends or the request's deadline passes first.
func (q *Request) sleep(ctx context.Context, d time.Duration) bool {
	left := time.Until(q.until)

	return clock.Pause(ctx, min(d, left)) && d < left
}

// Acquire returns an empty request. Pass it to [Router.Release] once its call has returned, but not after a panic,
// when an outcome may still arrive.
func (rt *Router) Acquire() *Request {
	if q, ok := rt.requests.Get().(*Request); ok {
		return q
	}

	return &Request{Waiter: pending.NewWaiter()}
}

// Release returns q to the pool.
func (rt *Router) Release(q *Request) {
	*q = Request{Waiter: q.Cleared()}
	rt.requests.Put(q)
}

// Identify gives an encoded request its caller's idempotency key, unless that is empty.
func (q *Request) Identify(id string) {
	if id == "" || q.ReadOnly {
		return
	}

	body := q.Body
	if body.Codec == handoff.CodecJSON {
		body.Bytes = canonicalJSON(body.Bytes)
	}

	q.ID, q.Digest = host.OnceID(q.Addr, id), body.Digest()
}

// canonicalJSON removes white space and sorts names. Invalid JSON is left for the owner to refuse.
func canonicalJSON(b []byte) []byte {
	var v any

	dec := json.NewDecoder(bytes.NewReader(b))
	dec.UseNumber()

	if dec.Decode(&v) != nil {
		return b
	}

	sorted, err := json.Marshal(v)
	if err != nil {
		return b
	}

	return sorted
}

// DecodeReply decodes the reply of handler h.
func DecodeReply[R any](addr segue.Address, h *kind.Handler, b *handoff.Body) (R, error) {
	var zero R

	v, err := codec.DecodeBody(h.Reply, b)
	if err != nil {
		return zero, ReplyFailed(h.Query, fmt.Errorf("reply of %s: %w", addr, err))
	}

	if v == nil {
		return zero, nil
	}

	return *v.(*R), nil
}

// Read sends a built-in, read-only message to a process and returns the reply.
func (rt *Router) Read(ctx context.Context, addr segue.Address, name string) (handoff.Body, error) {
	q := rt.Acquire()
	defer rt.Release(q)

	q.Addr = addr
	q.ReadOnly = true
	q.Body = handoff.Body{Name: name}
	err := rt.Call(ctx, q)

	return q.Outcome.Reply.Body, err
}

// Write sends a built-in message that changes a process and returns the reply.
func (rt *Router) Write(ctx context.Context, addr segue.Address, name string, body []byte) (handoff.Body, error) {
	q := rt.Acquire()
	defer rt.Release(q)

	q.Addr, q.Body = addr, handoff.Body{Name: name, Codec: handoff.CodecMsgpack, Bytes: body}
	err := rt.Call(ctx, q)

	return q.Outcome.Reply.Body, err
}
