package node

import (
	"context"
	"fmt"
	"iter"
	"reflect"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/internal/httpapi"
	"github.com/segue-cluster/segue/node/internal/calls/router"
	"github.com/segue-cluster/segue/node/internal/calls/watch"
	"github.com/segue-cluster/segue/node/internal/core/kind"
	"github.com/segue-cluster/segue/node/internal/process/host"
	"github.com/segue-cluster/segue/node/internal/release/routestats"
)

// Call sends a message to a process on any node and returns its reply. It is the untyped form of [Handle.Call] and
// [QueryHandle.Call], which most code should use. The message must have one of the types that the kind handles,
// and R is its reply type. Any message but a query creates the process if it does not exist.
//
// A call takes effect at most once. While the owner is unreachable, it is retried until ctx is
// done, or for Config.CallTimeout if ctx has no deadline. If the error matches
// [segue.ErrOutcomeUnknown], the call may have taken effect; with [segue.ErrApplied], it has.
// A canceled call matches [context.Canceled]. An error returned by the handler
// matches [segue.ErrHandler]. Calls made before Run wait for the node to start. In a handler,
// pass [Turn.Context]. The handler of a [NonBlocking] kind may run on the calling goroutine.
func Call[R any](ctx context.Context, n *Node, address string, message any) (R, error) {
	return call[R](ctx, n, "", address, message)
}

// CallOnce is the untyped form of [Handle.CallOnce], which most code should use. It is [Call] for callers that
// retry, for example after [segue.ErrOutcomeUnknown] or their own restart. The ID is an idempotency key of 1 to
// 128 bytes that identifies one operation, such as a payment. Calls to a process with the same ID take effect
// once, through any node, and duplicates get the first call's reply. An ID that is reused for a different message
// fails with [segue.ErrBadRequest].
//
// An ID is remembered for ten minutes of the process's uptime, and the newest 64 for a day. Its reply is evicted after
// those ten minutes, after 1,024 newer ones, or once the replies exceed 256 KiB (see [Limits]). A retry then does not
// run. It fails with [segue.ErrTooLarge] and [segue.ErrApplied], unless the reply was empty or an error.
//
// The gateway's Segue-Request-Id header is the same ID. Each ID costs the process some memory,
// so prefer Call if you do not retry.
func CallOnce[R any](ctx context.Context, n *Node, id, address string, message any) (R, error) {
	if err := validateCallID(id); err != nil {
		return *new(R), err
	}

	return call[R](ctx, n, id, address, message)
}

func validateCallID(id string) error {
	if id == "" || len(id) > httpapi.MaxRequestID {
		return fmt.Errorf("the call ID has %d bytes, want 1 to %d: %w", len(id), httpapi.MaxRequestID, segue.ErrBadRequest)
	}

	return nil
}

func call[R any](ctx context.Context, n *Node, once, address string, message any) (R, error) {
	addr, h, err := n.core.Kinds.Names.Resolve(address, message)
	if err != nil {
		return *new(R), err
	}

	return ask[R](ctx, n, once, addr, h, message)
}

// Ask is [Call] with an explicit message name, for kinds that handle one Go type under several names. Most code
// should use [Handle.Call] or [QueryHandle.Call], since a handle already names its message.
func Ask[R any](ctx context.Context, n *Node, address, name string, message any) (R, error) {
	addr, k, err := n.core.Kinds.Names.Find(address)
	if err != nil {
		return *new(R), err
	}

	h, err := k.HandlerNamed(name)
	if err != nil {
		return *new(R), err
	}

	return ask[R](ctx, n, "", addr, h, message)
}

func ask[R any](ctx context.Context, n *Node, once string, addr segue.Address, h *kind.Handler, message any) (R, error) {
	parent, err := n.process.Host.Inherit(ctx, addr)
	if err != nil {
		return *new(R), err
	}

	parent.Slot.Lend()
	defer parent.Slot.Reclaim()

	if !parent.Deadline.IsZero() {
		var cancel context.CancelFunc

		ctx, cancel = context.WithDeadline(ctx, parent.Deadline)
		defer cancel()
	}

	q := n.calls.Router.Acquire()
	if err := q.Encode(addr, h, message, reflect.TypeFor[R]()); err != nil {
		n.calls.Router.Release(q)

		return *new(R), err
	}

	q.ID = parent.RequestID(addr, h)
	q.Identify(once)
	q.Callers = parent.Callers
	parent.Handler.NoteNestedCall(h)
	// Inline lets the handler run on this goroutine. That is ruled out if the caller is itself a handler, whose
	// turn the called handler could otherwise block, or end with runtime.Goexit.
	q.Inline = h.NonBlocking && parent.Callers == ""
	err = n.calls.Router.Call(ctx, q)
	reply := q.Outcome.Reply.Body
	n.calls.Router.Release(q)

	if err != nil {
		if router.Unserved(err) {
			excuse(ctx, &parent)
		}

		return *new(R), err
	}

	return router.DecodeReply[R](addr, h, &reply)
}

// excuse keeps the gates from counting the failure of the handler or HTTP request that has made a call.
func excuse(ctx context.Context, parent *host.Parent) {
	if parent.Unserved != nil {
		parent.Unserved.Store(true)
	}

	routestats.Excuse(ctx)
}

// Watch yields the result of a query, and yields it again whenever it changes. It is the untyped form of
// [QueryHandle.Watch], which most code should use. It is meant for long-lived clients, such as the players of a
// game, and continues across handoffs and rollouts. R is the reply type.
//
// Results that change within 10 ms, or while the loop body runs, may be skipped, but the
// latest one is always delivered. Errors are yielded too, and the loop can continue after
// them: [segue.ErrNotFound] means that the process does not exist yet, and [segue.ErrDeadline]
// that the last result may be stale, because its owner has not answered a probe within 3 s or
// this node has lost contact with the quorum.
//
// The sequence ends when ctx is done, when the node stops, or after a permanent error, such as
// a message that is not a query.
func Watch[R any](ctx context.Context, n *Node, address string, message any) iter.Seq2[R, error] {
	addr, h, err := n.core.Kinds.Names.Resolve(address, message)
	if err != nil {
		return func(yield func(R, error) bool) { yield(*new(R), err) }
	}

	return subscribe[R](ctx, n, addr, h, message)
}

func subscribe[R any](ctx context.Context, n *Node, addr segue.Address, h *kind.Handler, message any) iter.Seq2[R, error] {
	var w *watch.Subscription

	err := n.process.Host.RefuseReplay(ctx)
	if err == nil {
		w, err = n.calls.Watches.Subscribe(addr, h)
	}

	if err == nil {
		err = w.Request.Encode(addr, h, message, reflect.TypeFor[R]())
	}

	if err != nil {
		return func(yield func(R, error) bool) { yield(*new(R), err) }
	}

	return watch.Results(ctx, w, func(b *handoff.Body) (R, error) { return router.DecodeReply[R](addr, h, b) })
}

// Keys yields the keys of all processes of a kind that start with prefix, across the cluster
// and in unspecified order. An empty prefix matches all keys.
//
// A process that exists throughout the scan is yielded exactly once, even if it moves or its
// node fails. One that is created or ends during the scan may be missing. The sequence ends at
// the first error; [segue.ErrDeadline] means that part of the cluster has not responded for
// Config.CallTimeout.
//
// Each node scans one shard at a time, and calls to that shard wait during its scan.
func (n *Node) Keys(ctx context.Context, kindName, prefix string) iter.Seq2[string, error] {
	addr, k := n.core.Kinds.Names.Canonical(segue.Address{Kind: kindName})
	if k == nil {
		return func(yield func(string, error) bool) { yield("", kind.Unknown(n.core.Kinds.Names, kindName)) }
	}

	return n.calls.Scanner.Keys(ctx, addr.Kind, prefix)
}
