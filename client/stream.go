package client

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"net/url"
	"strings"
	"unicode"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/httpapi/apiwire"
	"github.com/segue-cluster/segue/stream"
)

// A Stream describes an event stream with event type E, which is decoded with encoding/json.
type Stream[E any] struct {
	// Kind and Name are the names of the kind and of the stream.
	Kind, Name string
	// Version is the schema version of E. Nodes of later releases convert events to this version. Default 1.
	Version uint32
	// Member, if set, is a name under which the process lists this client as present while it follows the stream;
	// see node.Presence.
	Member string
}

// Follow yields the events of a process that come after a cursor, in order and once each. Missing
// events are reported as a [stream.Gap], and a replaced history as a [stream.Reset]. It reconnects
// and fails over between gateways until ctx is done.
//
// Errors are yielded too, and the loop can continue after them without missing an event:
// [segue.ErrNotFound] means that the process does not exist now, and [segue.ErrDeadline] that it is
// unreachable. The sequence ends after a permanent error, such as a wrong token or an event that
// does not match E.
func (s Stream[E]) Follow(ctx context.Context, c *Client, key string, after stream.Cursor) iter.Seq2[stream.Item[E], error] {
	return func(yield func(stream.Item[E], error) bool) {
		params := url.Values{}
		if s.Member != "" {
			params.Set("member", s.Member)
		}

		w := &watcher{client: c, cursor: after, onlyEvents: true}
		w.emit = func(_ []byte, err error) bool { return yield(stream.Item[E]{}, s.failed(c, key, err)) }
		w.receive = func(f apiwire.Frame) error {
			raw, ok := f.Item()
			if !ok {
				return nil
			}

			item, err := decodeItem[E](raw)
			if err == nil {
				w.done = !yield(item, nil)
			}

			return err
		}

		s.run(ctx, w, key, params)
	}
}

func decodeItem[E any](raw apiwire.Item) (stream.Item[E], error) {
	item := stream.Item[E]{Type: raw.Type, Cursor: raw.Cursor, Missed: raw.Missed}
	if raw.Type != stream.Event {
		return item, nil
	}

	err := decodeStrictly(raw.Event, &item.Event)
	if err != nil {
		err = fmt.Errorf("the event does not match %T; check the type and Version: %w", item.Event, err)
	}

	return item, err
}

func (s Stream[E]) run(ctx context.Context, w *watcher, key string, params url.Values) {
	to := segue.Address{Kind: s.Kind, Key: key}

	err := to.Validate()
	if strings.ContainsFunc(string(w.cursor), unicode.IsControl) {
		err = fmt.Errorf("invalid cursor %.40q", w.cursor)
	}

	if err != nil {
		w.emit(nil, fmt.Errorf("%w: %w", segue.ErrBadRequest, err))

		return
	}

	params.Set("event_version", formatVersion(s.Version))
	w.path = apiwire.StreamPrefix + apiwire.ProcessPath(to) + "/" + url.PathEscape(s.Name) + "?" + params.Encode()
	w.run(ctx)
}

func (s Stream[E]) failed(c *Client, key string, err error) error {
	return fmt.Errorf("follow %s of %q: %w", s.Name, s.Kind+"/"+key, c.cfg.Errors.Resolve(err))
}

// QueryWithCursor calls a query, and also returns the cursor at the end of a stream, read in the same turn.
// Following from that cursor yields exactly the events that the reply does not reflect.
func QueryWithCursor[M, R, E any](
	ctx context.Context, c *Client, query Method[M, R], events Stream[E], key string, message M,
) (reply R, after stream.Cursor, err error) {
	body, err := json.Marshal(&message)
	if query.Kind != events.Kind {
		err = fmt.Errorf("the query belongs to kind %s", query.Kind)
	}

	if err != nil {
		return reply, "", events.failed(c, key, fmt.Errorf("%w: %w", segue.ErrBadRequest, err))
	}

	ctx, cancel := context.WithTimeoutCause(ctx, c.cfg.Timeout, segue.ErrDeadline)
	defer cancel()

	w := &watcher{client: c}
	w.emit = func(_ []byte, failure error) bool {
		err = failure

		return errors.Is(failure, segue.ErrDeadline)
	}
	w.receive = func(f apiwire.Frame) error {
		if f.Event == apiwire.EventAnswer {
			reply, err = decodeReply[R](f.Data)
			w.done = true
		}

		return nil
	}

	params := query.watchParams(body)
	params.Set("query", query.Name)
	events.run(ctx, w, key, params)

	if !w.done {
		err = errors.Join(context.Cause(ctx), err)
	}

	if err != nil {
		return reply, "", events.failed(c, key, err)
	}

	return reply, w.cursor, nil
}
