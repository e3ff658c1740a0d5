package live

import (
	"context"
	"reflect"

	"github.com/segue-cluster/segue/internal/httpapi/apiwire"
	"github.com/segue-cluster/segue/node/internal/calls/follow"
	"github.com/segue-cluster/segue/node/internal/core/eventlog"
	"github.com/segue-cluster/segue/stream"
)

// A follower is a subscription to a stream.
type follower struct {
	*subscription

	events *grant
}

func (sub *subscription) follow(ctx context.Context, f *frame) error {
	from, err := eventlog.ParseCursor(f.After)
	if err != nil {
		return invalid(err)
	}

	relay, err := (&follower{subscription: sub}).open(ctx, f)
	if err != nil {
		return err
	}

	relay.Run(ctx, from)

	return nil
}

func (fo *follower) open(ctx context.Context, f *frame) (*follow.Relay, error) {
	g, err := fo.socket.grant(ctx, f, f.Stream, f.EventVersion, Follow)
	if err != nil {
		return nil, err
	}

	fo.events, fo.grants = g, []*grant{g}
	format := follow.Format{Version: f.EventVersion, JSON: true, Quoted: f.Quoted}
	relay := &follow.Relay{
		Feeds:  fo.socket.h.node.Feeds,
		Topic:  follow.Topic{Addr: g.addr, Stream: g.name, Format: format, Typed: g.filter != nil},
		Render: func(b *follow.Batch) []byte { return fo.render(ctx, b) },
		Yield:  func(events [][]byte, err error) bool { return fo.deliver(ctx, events, err) },
	}

	if f.Name != "" {
		relay.Query, err = fo.prepareQuery(ctx, f, relay)
		if err != nil {
			return nil, err
		}
	}

	fo.begin(ctx, g)

	return relay, nil
}

func (fo *follower) prepareQuery(ctx context.Context, f *frame, relay *follow.Relay) (follow.JSONQuery, error) {
	g, err := fo.socket.grant(ctx, f, f.Name, f.ReplyVersion, Read)
	if err != nil {
		return nil, err
	}

	fo.grants = append(fo.grants, g)
	q := fo.socket.h.node.Router.Acquire()

	return func(ctx context.Context) ([]byte, eventlog.Position, error) {
		body, at, err := relay.Feeds.Answer(ctx, relay.Topic, q)
		if err != nil {
			return nil, at, err
		}

		fo.admit(ctx)

		text, err := g.reply(&body)

		return text, at, err
	}, g.fill(q, f, fo.socket.h.node.Memory)
}

// render returns the member's view of a batch.
func (fo *follower) render(ctx context.Context, b *follow.Batch) (text []byte) {
	fo.admitTo(ctx, b.Membership)

	if fo.events.filter == nil || len(b.Items) == 0 {
		return b.Text()
	}

	for i := range b.Items {
		text = fo.appendFiltered(ctx, text, b, i)
	}

	return text
}

func (fo *follower) appendFiltered(ctx context.Context, text []byte, b *follow.Batch, i int) []byte {
	g, item := fo.events, &b.Items[i]
	if item.Type != stream.Event {
		return append(text, b.TextOf(i)...)
	}

	view, ok := g.filter(g.access, item.Event)
	if !ok { // the cursor still advances, or the page could later get a gap for events that were not meant for it
		return apiwire.Frame{ID: string(item.Cursor)}.Append(text)
	}

	if reflect.DeepEqual(view, item.Event) {
		return append(text, b.TextOf(i)...)
	}

	data, err := g.encode(view)
	if err != nil {
		fo.socket.h.log.WarnContext(ctx, "failed to convert a filtered event; the follower gets a gap",
			"process", g.addr.String(), "err", err)

		return apiwire.FrameOf(apiwire.Item{Type: stream.Gap, Cursor: item.Cursor, Missed: 1}).Append(text)
	}

	return apiwire.FrameOf(apiwire.Item{Type: stream.Event, Cursor: item.Cursor, Event: data}).Append(text)
}
