package gateway

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"maps"
	"slices"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/clock"
	"github.com/segue-cluster/segue/internal/httpapi"
	"github.com/segue-cluster/segue/internal/httpapi/apiwire"
	"github.com/segue-cluster/segue/node/internal/eventlog"
	"github.com/segue-cluster/segue/node/internal/follow"
	"github.com/segue-cluster/segue/node/internal/presence"
	"github.com/segue-cluster/segue/node/internal/router"
	"github.com/segue-cluster/segue/node/internal/watch"
	"github.com/segue-cluster/segue/stream"
)

var _ httpapi.Streams = (*Gateway)(nil)

// Follow implements [httpapi.Streams].
func (g *Gateway) Follow(ctx context.Context, r *httpapi.FollowRequest) (iter.Seq2[[][]byte, error], error) {
	addr, _ := g.Names.Canonical(r.Process)
	c := &connection{feeds: g.Feeds, topic: follow.Topic{Addr: addr, Stream: r.Stream, Format: follow.Format{
		Version: r.Version, JSON: true, Quoted: r.Form.Quoted, Masked: r.Operator, Public: !r.Operator,
	}}}

	from, err := eventlog.ParseCursor(r.After)
	if err == nil {
		err = g.Feeds.Check(c.topic)
	}

	if err == nil && r.Query != "" {
		c.query, err = g.Feeds.PrepareJSON(c.topic, r.Query, r.Message, r.Form)
	}

	target := presence.Target{Addr: addr, Public: true}
	if err == nil && r.Member != "" {
		err = g.Presence.Check(target, r.Member)
	}

	if err != nil {
		return nil, err
	}

	if r.Member != "" {
		g.Presence.Hold(ctx, target, r.Member)
	}

	return watch.UntilCutOff(func(yield func([][]byte, error) bool) {
		c.yield = yield
		c.run(ctx, from)
	}), nil
}

// A connection turns a stream into server-sent events.
type connection struct {
	feeds *follow.Service
	topic follow.Topic
	query follow.JSONQuery // may be nil
	yield func([][]byte, error) bool
}

// run sends the events of the stream. If the client gave a query, run also sends its answer, a snapshot for later
// events to update: at the start unless the client resumes from a cursor, and again whenever the client has missed
// events (a gap) or its cursor is unknown to the log (a reset).
func (c *connection) run(ctx context.Context, from eventlog.Start) {
	stale := true
	if c.query == nil || !from.Oldest {
		stale = c.sendEvents(ctx, from)
	}

	for stale {
		at, ok := c.sendAnswer(ctx)
		stale = ok && c.sendEvents(ctx, eventlog.Start{After: at})
	}
}

// sendAnswer repeats the query until it succeeds.
func (c *connection) sendAnswer(ctx context.Context) (at eventlog.Position, ok bool) {
	var reported error

	for {
		reply, at, err := c.query(ctx)
		if err == nil {
			frame := apiwire.Frame{ID: string(at.Cursor()), Event: apiwire.EventAnswer, Data: apiwire.DataLine(reply)}

			return at, c.yield([][]byte{frame.Append(nil)}, nil)
		}

		open := ctx.Err() == nil && (follow.SameError(err, reported) || c.yield(nil, err))

		// A timeout ends the stream, so that the client can reconnect through another node.
		if !open || errors.Is(err, router.ErrPoisonRequest) || errors.Is(err, segue.ErrDeadline) || !clock.Pause(ctx, follow.RetryPause) {
			return at, false
		}

		reported = err
	}
}

// sendEvents sends events until the connection ends, or until a gap or reset makes the query's answer stale.
func (c *connection) sendEvents(ctx context.Context, from eventlog.Start) (stale bool) {
	var text [][]byte

	for batches, err := range c.feeds.Follow(ctx, c.topic, from) {
		for i := range batches {
			if frame := c.interruption(&batches[i]); frame != nil {
				return c.yield(append(text, frame), nil)
			}

			text = append(text, batches[i].Text())
		}

		if c.topic.Format.Masked && errors.Is(err, segue.ErrPoisoned) { // the text of a panic may quote masked fields
			err = fmt.Errorf(`%s: see "segue processes get": %w`, c.topic.Addr, segue.ErrPoisoned)
		}

		if !c.yield(text, err) {
			break
		}

		clear(text)
		text = text[:0]
	}

	return false
}

// interruption returns the frame for the first gap or reset of a batch, or nil if there is none or the client gave
// no query. The frame has no cursor, so a client that reconnects before the new answer gets both the frame and the
// answer.
func (c *connection) interruption(b *follow.Batch) []byte {
	for i := 0; c.query != nil && i < len(b.Items); i++ {
		if x := &b.Items[i]; x.Type != stream.Event {
			return apiwire.FrameOf(apiwire.Item{Type: x.Type, Missed: x.Missed}).Append(nil)
		}
	}

	return nil
}

// Streams lists the streams that clients can follow, ordered by kind.
func (g *Gateway) Streams() (list []httpapi.Stream) {
	for _, kindName := range slices.Sorted(maps.Keys(g.Names)) {
		for _, s := range g.Names[kindName].Streams {
			if !s.Internal {
				event, version := head(s.Event)
				list = append(list, httpapi.Stream{Kind: kindName, Name: s.Name, Event: event, Version: version})
			}
		}
	}

	return list
}
