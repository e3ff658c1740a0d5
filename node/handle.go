package node

import (
	"context"
	"fmt"
	"iter"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/client"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/node/internal/core/kind"
)

// A Handle is a typed reference to a message that may change the state. S is the kind's state
// type, M the message type and R the reply type. Create it with [Declare].
type Handle[S, M, R any] struct{ declaration[S, M, R] }

// A QueryHandle is a [Handle] for a read-only message. Create it with [DeclareQuery].
type QueryHandle[S, M, R any] struct{ declaration[S, M, R] }

// Declare names a message of the kind with the given state, and fixes its message type M and its
// reply type R; use struct{} for an empty one. [Handle.On] supplies the handler:
//
//	var Vote = node.Declare[vote, tally](Room, "vote")
//	var Rooms = node.NewKind(Room, Vote.On(onVote))
//
//	result, err := Vote.Call(ctx, n, "lobby", vote{3})
//
// A handle does not refer to its handler, so handlers can use any handle, including their own,
// without an initialization cycle. Several handles may have the same message type.
func Declare[M, R, S any](state *schema.Kind[S], name string, options ...MessageOption) Handle[S, M, R] {
	return Handle[S, M, R]{declaration[S, M, R]{kind: state.Name(), name: name, options: options}}
}

// DeclareQuery is [Declare] for a read-only message.
func DeclareQuery[M, R, S any](state *schema.Kind[S], name string, options ...MessageOption) QueryHandle[S, M, R] {
	return QueryHandle[S, M, R](Declare[M, R](state, name, options...))
}

// On registers the message's handler. Pass the result to [NewKind]. The function [On] describes how handlers run.
func (h Handle[S, M, R]) On(handler func(t *Turn, state *S, message M) (R, error)) KindOption {
	return h.bind(On(h.name, handler, h.options...))
}

// Call sends the message to the process with the given key, on any node, and returns its reply. The function
// [Call] describes retries and errors.
func (h Handle[S, M, R]) Call(ctx context.Context, n *Node, key string, message M) (R, error) {
	return h.call(ctx, n, "", key, message)
}

// CallOnce is [Handle.Call] with an idempotency key; see [CallOnce].
func (h Handle[S, M, R]) CallOnce(ctx context.Context, n *Node, id, key string, message M) (R, error) {
	if err := validateCallID(id); err != nil {
		return *new(R), err
	}

	return h.call(ctx, n, id, key, message)
}

// Send sends the message to the process with the given key when the turn ends. [Turn.Send] describes the delivery.
func (h Handle[S, M, R]) Send(t *Turn, key string, message M) error {
	return t.Send(h.kind+"/"+key, h.named(message))
}

// After sets a timer that sends the message to the turn's process after d; see [Turn.After]. Pass the handler's
// state: it is unused, but makes a timer with another kind's message a compile error.
func (h Handle[S, M, R]) After(t *Turn, _ *S, id string, d time.Duration, message M) error {
	return t.After(id, d, h.named(message))
}

// Every is [Handle.After] for a timer that repeats; see [Turn.Every].
func (h Handle[S, M, R]) Every(t *Turn, _ *S, id string, period time.Duration, message M) error {
	return t.Every(id, period, h.named(message))
}

// Served reports whether every node that can own the kind's processes defines this release's version of the
// message; see [Node.Served].
func (h Handle[S, M, R]) Served(t *Turn) (bool, error) { return t.Served(h.kind, h.named(*new(M))) }

// Method returns the message as a [client.Method], for callers outside the cluster. It carries this release's
// schema versions of M and R.
func (h Handle[S, M, R]) Method() client.Method[M, R] { return h.method() }

// On registers the query's handler, as [Query] does. Pass the result to [NewKind].
func (q QueryHandle[S, M, R]) On(handler func(t *Turn, state *S, message M) (R, error)) KindOption {
	return q.bind(Query(q.name, handler, q.options...))
}

// Call runs the query on the process with the given key, on any node, and returns its reply. The function [Call]
// describes retries and errors.
func (q QueryHandle[S, M, R]) Call(ctx context.Context, n *Node, key string, message M) (R, error) {
	return q.call(ctx, n, "", key, message)
}

// Watch yields the query's result for the process with the given key, and again whenever it changes. The function
// [Watch] describes skipped results and errors.
func (q QueryHandle[S, M, R]) Watch(ctx context.Context, n *Node, key string, message M) iter.Seq2[R, error] {
	addr, h, err := q.resolve(n, key)
	if err != nil {
		return func(yield func(R, error) bool) { yield(*new(R), err) }
	}

	return subscribe[R](ctx, n, addr, h, message)
}

// Method is [Handle.Method] for a query.
func (q QueryHandle[S, M, R]) Method() client.Method[M, R] { return q.method() }

// A declaration is the part that both types of handle share.
type declaration[S, M, R any] struct {
	kind, name string
	options    []MessageOption
}

// bind restricts a handler's registration to the declared kind.
func (d declaration[S, M, R]) bind(register KindOption) KindOption {
	return func(k *Kind) {
		if k.def.Name != d.kind {
			k.def.Errs = append(k.def.Errs, fmt.Errorf("kind %s, message %q: it is declared for kind %q", k.def.Name, d.name, d.kind))

			return
		}

		register(k)
	}
}

func (d declaration[S, M, R]) named(message M) kind.Named {
	return kind.Named{Kind: d.kind, Name: d.name, Message: message}
}

func (d declaration[S, M, R]) resolve(n *Node, key string) (segue.Address, *kind.Handler, error) {
	return n.core.Kinds.Names.ResolveName(segue.Address{Kind: d.kind, Key: key}, d.name)
}

func (d declaration[S, M, R]) call(ctx context.Context, n *Node, once, key string, message M) (R, error) {
	addr, h, err := d.resolve(n, key)
	if err != nil {
		return *new(R), err
	}

	return ask[R](ctx, n, once, addr, h, message)
}

func (d declaration[S, M, R]) method() client.Method[M, R] {
	e := evolutionOf(d.options)

	m := client.Method[M, R]{
		Kind: d.kind, Name: d.name,
		MessageVersion: uint32(1 + len(stepsOf[M](e.message))), ReplyVersion: uint32(1 + len(stepsOf[R](e.reply))),
	}
	if len(e.former) > 0 {
		m.Name = e.former[0] // the oldest name of a renamed message, which every release accepts
	}

	return m
}
