package node

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"math/rand/v2"
	"reflect"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/base/clock"
	"github.com/segue-cluster/segue/internal/httpapi"
	"github.com/segue-cluster/segue/internal/wire"
	"github.com/segue-cluster/segue/node/internal/calls/follow"
	"github.com/segue-cluster/segue/node/internal/calls/gateway"
	"github.com/segue-cluster/segue/node/internal/calls/router"
	"github.com/segue-cluster/segue/node/internal/core/eventlog"
	"github.com/segue-cluster/segue/stream"
)

var errServerStopping = fmt.Errorf("resume the stream on another node: %w", segue.ErrStopping)

// Follow yields the events of a process that come after a cursor, in order and once each, wherever
// the process moves. Missing events are reported as a [stream.Gap], and a replaced history as a
// [stream.Reset]. A slow loop delays neither the process nor other followers.
//
// Errors are yielded too, and the loop can continue after them without missing an event:
// [segue.ErrNotFound] means that the process does not exist now, and [segue.ErrDeadline] that it is
// unreachable.
//
// The sequence ends when ctx is done, after an error in the arguments, and after [segue.ErrStopping]. If ctx
// belongs to an HTTP request of [Node.Serve], ErrStopping comes at a random time within a second after [Stopping]
// is closed, so that clients do not all reconnect at once.
func (s Stream[S, E]) Follow(ctx context.Context, n *Node, key string, after stream.Cursor) iter.Seq2[stream.Item[E], error] {
	topic, err := s.topic(n, key)
	copier := wire.CopierOf(reflect.TypeFor[E]())

	return followTopic(ctx, n, topic, err, after, func(event *E, b *follow.Batch, i int) {
		*event = *b.Items[i].Event.(*E)
		if !copier.Plain {
			copier.Own(event)
		}
	})
}

// FollowJSON is [Stream.Follow] for a client that was written against a given schema version of the events, from 1.
// It yields them as JSON in that version, whichever release has appended them; 0 stands for this release's version.
// A version that is newer than this release's ends the sequence with [segue.ErrNotYetServed].
func (s Stream[S, E]) FollowJSON(
	ctx context.Context, n *Node, key string, after stream.Cursor, version uint32,
) iter.Seq2[stream.Item[json.RawMessage], error] {
	topic, err := s.topic(n, key)
	topic.Format = follow.Format{JSON: true, Version: version}

	return followTopic(ctx, n, topic, cmp.Or(err, n.calls.Feeds.Check(topic)), after, func(event *json.RawMessage, b *follow.Batch, i int) {
		*event = bytes.Clone(b.JSONOf(i))
	})
}

// An eventCopier copies the event of item i out of a shared batch.
type eventCopier[E any] func(event *E, b *follow.Batch, i int)

func followTopic[E any](
	ctx context.Context, n *Node, topic follow.Topic, badTopic error, after stream.Cursor, copier eventCopier[E],
) iter.Seq2[stream.Item[E], error] {
	return func(yield func(stream.Item[E], error) bool) {
		from, badCursor := eventlog.ParseCursor(after)

		err := errors.Join(badTopic, badCursor, n.process.Host.RefuseReplay(ctx))
		if err != nil {
			yield(stream.Item[E]{}, err)

			return
		}

		ctx, cancel := untilStopping(ctx)
		defer cancel(nil)

		for batches, err := range n.calls.Feeds.Follow(ctx, topic, from) {
			if (err != nil && !yield(stream.Item[E]{}, err)) || !yieldItems(batches, copier, yield) {
				return
			}
		}

		if errors.Is(context.Cause(ctx), errServerStopping) {
			yield(stream.Item[E]{}, errServerStopping)
		}
	}
}

// yieldItems gives a follower its own copy of each event.
func yieldItems[E any](batches []follow.Batch, copier eventCopier[E], yield func(stream.Item[E], error) bool) bool {
	var item stream.Item[E]

	for i := range batches {
		for j, shared := range batches[i].Items {
			item = stream.Item[E]{Type: shared.Type, Cursor: shared.Cursor, Missed: shared.Missed}
			if shared.Type == stream.Event {
				copier(&item.Event, &batches[i], j)
			}

			if !yield(item, nil) {
				return false
			}
		}
	}

	return true
}

// untilStopping returns a context that ends shortly after its server begins to stop.
func untilStopping(ctx context.Context) (context.Context, context.CancelCauseFunc) {
	ctx, cancel := context.WithCancelCause(ctx)

	if stopping := Stopping(ctx); stopping != nil {
		go func() {
			select {
			case <-stopping:
				clock.Pause(ctx, rand.N(httpapi.DisconnectSpread))
				cancel(errServerStopping)
			case <-ctx.Done():
			}
		}()
	}

	return ctx, cancel
}

func (s Stream[S, E]) topic(n *Node, key string) (follow.Topic, error) {
	addr, k, err := n.core.Kinds.Names.Find(s.kind + "/" + key)
	if err == nil {
		_, err = s.definition(k)
	}

	return follow.Topic{Addr: addr, Stream: s.name}, err
}

// QueryWithCursor calls a query, and also returns the cursor at the end of a stream, read in the same turn.
// Following from that cursor yields exactly the events that the reply does not reflect. It yields a [stream.Reset] if the
// process is recreated, or its state is replaced outside a handler; repeat the query then.
func QueryWithCursor[S, M, R, E any](
	ctx context.Context, n *Node, query QueryHandle[S, M, R], events Stream[S, E], key string, message M,
) (reply R, after stream.Cursor, err error) {
	if query.kind != events.kind {
		return reply, "", fmt.Errorf("the query belongs to kind %s, but the stream to %s: %w", query.kind, events.kind, segue.ErrBadRequest)
	}

	topic, badStream := events.topic(n, key)
	addr, h, badQuery := query.resolve(n, key)
	parent, refused := n.process.Host.Inherit(ctx, addr)

	err = cmp.Or(badStream, badQuery, refused)
	if err != nil {
		return reply, "", err
	}

	parent.Slot.Lend()
	defer parent.Slot.Reclaim()

	if !parent.Deadline.IsZero() {
		var cancel context.CancelFunc

		ctx, cancel = context.WithDeadline(ctx, parent.Deadline)
		defer cancel()
	}

	q := n.calls.Router.Acquire()
	defer n.calls.Router.Release(q)

	q.Callers = parent.Callers

	err = q.Encode(addr, h, message, reflect.TypeFor[R]())
	if err != nil {
		return reply, "", err
	}

	body, at, err := n.calls.Feeds.Answer(ctx, topic, q)
	if err != nil {
		return reply, "", err
	}

	reply, err = router.DecodeReply[R](addr, h, &body)

	return reply, at.Cursor(), err
}

// Inner is for package live.
//
// Unsupported: only Segue's own packages may use it.
func (n *Node) Inner(wire.Inside) *gateway.Gateway { return n.calls.Gateway }
