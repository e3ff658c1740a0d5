package follow

import (
	"bytes"
	"context"
	"errors"
	"slices"

	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/internal/base/membudget"
	"github.com/segue-cluster/segue/internal/httpapi/apiwire"
	"github.com/segue-cluster/segue/node/internal/calls/watch"
	"github.com/segue-cluster/segue/node/internal/core/eventlog"
	"github.com/segue-cluster/segue/node/internal/core/kind"
	"github.com/segue-cluster/segue/stream"
)

// A Batch holds consecutive items of a stream, in the format of their [Topic]: one page fetched from the owner, or
// the rest of one. Followers share it, and must not change it.
type Batch struct {
	From  eventlog.Position // the position before the first item
	Items []Item
	// Membership differs between two batches if a member may have lost its place in between.
	Membership uint64

	text   []byte            // the server-sent events of the whole page
	bytes  int               // estimated memory of the whole page
	memory *membudget.Shared // claimed while followers are handling the page
}

// An Item is an event, a gap (events were missed) or a reset (the log does not recognize the follower's cursor).
type Item struct {
	stream.Item[any] // the event is a pointer, or nil if the format is JSON and the topic is not typed

	at     eventlog.Position
	offset int // start of the item in Batch.text
}

// Text returns the items as server-sent events, if the format is JSON. Without items, the text has only an event
// ID, which sets the client's cursor.
func (b *Batch) Text() []byte {
	if len(b.Items) == 0 {
		return apiwire.Frame{ID: string(b.From.Cursor())}.Append(nil)
	}

	return b.text[b.Items[0].offset:]
}

// TextOf returns one item as a server-sent event.
func (b *Batch) TextOf(i int) []byte {
	if i+1 < len(b.Items) {
		return b.text[b.Items[i].offset:b.Items[i+1].offset]
	}

	return b.text[b.Items[i].offset:]
}

// JSONOf returns the JSON of an item that is an event.
func (b *Batch) JSONOf(i int) []byte {
	_, data, _ := bytes.Cut(b.TextOf(i), []byte("\ndata: "))

	return bytes.TrimSpace(data)
}

func (b *Batch) end() eventlog.Position {
	if len(b.Items) == 0 {
		return b.From
	}

	return b.Items[len(b.Items)-1].at
}

// after returns the part of b that follows a position, and false if b does not include the position.
func (b *Batch) after(at eventlog.Position) (Batch, bool) {
	rest := *b
	if at == b.From {
		return rest, true
	}

	i := slices.IndexFunc(b.Items, func(x Item) bool { return x.at == at })
	rest.From, rest.Items = at, b.Items[i+1:]

	return rest, i >= 0
}

// fetch reads one page from the owner. If this node's release defines the stream, this node converts the events to
// the topic's format, since it may know newer versions than the owner. Otherwise the owner converts them.
func (s *Service) fetch(ctx context.Context, call watch.Caller, t Topic, from eventlog.Start) (b Batch, more bool, err error) {
	q := &pageRequest{Stream: t.Stream, From: from, Format: t.Format}

	def := s.definition(t)
	if t.Format.Masked { // let the owner encode, so that its struct tags decide which fields are masked
		def = nil
	}

	if def != nil {
		q.Format = Format{Version: uint32(def.Event.Head()), Public: t.Format.Public}
	}

	p, err := ask[page](ctx, s, call, t, pageMessage, q, nil)
	if err == nil && def != nil {
		err = def.Event.Check(p.Version, p.Fingerprint)
	}

	if err != nil {
		return Batch{}, false, err
	}

	b = Batch{From: p.From, Membership: p.Membership, Items: make([]Item, 0, len(p.Items))}

	for _, x := range p.Items {
		event, err := t.convert(def, p.Version, &x)
		if err != nil {
			s.Log.WarnContext(ctx, "failed to convert an event; followers get a gap",
				"process", t.Addr.String(), "stream", t.Stream, "number", x.At.Number, "err", err)

			x = pageItem{Type: stream.Gap, At: x.At, Missed: 1}
		}

		item := stream.Item[any]{Type: x.Type, Cursor: x.At.Cursor(), Event: event, Missed: x.Missed}
		b.Items = append(b.Items, Item{Item: item, at: x.At, offset: len(b.text)})
		b.bytes += itemBytes + len(x.Data)

		if t.Format.JSON {
			b.text = apiwire.FrameOf(apiwire.Item{Type: x.Type, Cursor: item.Cursor, Event: x.Data, Missed: x.Missed}).Append(b.text)
		}
	}

	b.memory = s.claimFor(&b)

	return b, p.More, nil
}

func (s *Service) claimFor(b *Batch) *membudget.Shared {
	return s.Memory.Requests.Share(b.bytes + cap(b.text))
}

// convert decodes an event or, if the format is JSON, replaces x.Data with the event's JSON.
func (t Topic) convert(def *kind.Stream, from schema.Version, x *pageItem) (event any, err error) {
	if x.Failure != "" {
		err = errors.New(x.Failure)
	}

	if err != nil || def == nil || x.Type != stream.Event {
		return nil, err
	}

	event, err = def.Event.DecodeFrom(nil, x.Data, from)
	if err != nil || !t.Format.JSON {
		return event, err
	}

	to, err := t.Format.versionOf(def)
	if err == nil {
		x.Data, err = t.Format.encode(def.Event, event, to)
	}

	if err != nil || !t.Typed {
		return nil, err
	}

	return event, nil
}
