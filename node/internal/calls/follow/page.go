package follow

import (
	"fmt"
	"reflect"
	"time"

	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/internal/wire/statejson"
	"github.com/segue-cluster/segue/internal/wire/wirejson"
	"github.com/segue-cluster/segue/node/internal/core/codec"
	"github.com/segue-cluster/segue/node/internal/core/eventlog"
	"github.com/segue-cluster/segue/node/internal/core/image"
	"github.com/segue-cluster/segue/node/internal/core/kind"
	"github.com/segue-cluster/segue/node/internal/process/host"
	"github.com/segue-cluster/segue/stream"
)

// The names of the reserved messages, which are part of the wire format.
const (
	pageMessage   = "$events"
	answerMessage = "$answer"
)

// pageBytes is the size at which a page from the owner, or a list of batches for a follower, is cut off. Each item
// counts as the size of its data plus itemBytes.
const (
	pageBytes = 64 << 10
	itemBytes = 64
)

// A Format says how a follower wants its events encoded. It is part of the wire format.
type Format struct {
	Version uint32 `msgpack:"v"` // 0 for the newest
	JSON    bool   `msgpack:"j"`
	Quoted  bool   `msgpack:"q"` // encode 64-bit and big integers as JSON strings
	Masked  bool   `msgpack:"m"` // hide masked fields, for operators
	Public  bool   `msgpack:"p"` // for the gateway, which has no access to internal streams
}

// The wire format of [pageMessage] and its reply.
type (
	pageRequest struct {
		Stream string         `msgpack:"s"`
		From   eventlog.Start `msgpack:"a"`
		Format Format         `msgpack:"f"`
	}
	page struct {
		From        eventlog.Position `msgpack:"a"` // the position before the first item
		Items       []pageItem        `msgpack:"i"`
		More        bool              `msgpack:"m"`
		Version     schema.Version    `msgpack:"v"`
		Fingerprint [8]byte           `msgpack:"f"`
		Membership  uint64            `msgpack:"p,omitempty"` // see [Batch]
	}
	pageItem struct {
		Type    stream.Type       `msgpack:"t"`
		At      eventlog.Position `msgpack:"a"`
		Data    []byte            `msgpack:"d,omitempty"`
		Missed  uint64            `msgpack:"m,omitempty"`
		Failure string            `msgpack:"e,omitempty"` // why the event has no data
	}
)

func streamOf(p host.Process, name string, public bool) (*kind.Stream, error) {
	s := p.Kind().Stream(name)
	if s == nil || (public && s.Internal) {
		return nil, kind.UnknownStream(p.Addr.Kind, name)
	}

	return s, p.Withheld()
}

// A source is a state whose logs can be read, with the stamps of its process.
type source struct {
	state                any
	generation, eviction uint64
}

func sourceOf(p *host.Entry, state any) source {
	return source{state: state, generation: p.Stamp(image.Generation), eviction: p.Stamp(image.Eviction)}
}

// readPage reads a page of an event log. If the requested position is anchored, so are the returned ones.
func readPage(p host.Process, from source, q pageRequest, now time.Time) (*page, error) {
	generation, anchored := from.generation, q.From.After.Anchored()
	if anchored {
		q.From.After = q.From.After.Toggle(generation)
	}

	a, err := readLog(p, from.state, &q, now)
	if err != nil {
		return nil, err
	}

	a.Membership = generation ^ from.eviction

	if anchored {
		a.From = a.From.Toggle(generation)
		for i := range a.Items {
			a.Items[i].At = a.Items[i].At.Toggle(generation)
		}
	}

	return a, nil
}

func readLog(p host.Process, state any, q *pageRequest, now time.Time) (*page, error) {
	s, err := streamOf(p, q.Stream, q.Format.Public)
	if err != nil {
		return nil, err
	}

	version, err := q.Format.versionOf(s)
	if err != nil {
		return nil, err
	}

	log := s.Log(state)
	at, reset := log.Locate(q.From, s.Retention.Cutoff(now))
	a := &page{From: q.From.After, Version: version, Fingerprint: s.Event.FingerprintOf(version)}

	switch {
	case q.From.Oldest, q.From.End:
		a.From = at
	case reset:
		a.Items = []pageItem{{Type: stream.Reset, At: at}}
	case at != a.From:
		a.Items = []pageItem{{Type: stream.Gap, At: at, Missed: at.Number - a.From.Number}}
	}

	size := 0

	for position, event := range log.After(at) {
		if size >= pageBytes {
			a.More = true

			break
		}

		if removed := position.Number - at.Number - 1; removed > 0 { // an operator has removed events
			a.Items = append(a.Items, pageItem{Type: stream.Gap, At: position.Previous(), Missed: removed})
		}

		at = position
		item := pageItem{Type: stream.Event, At: position}

		item.Data, err = q.Format.encode(s.Event, event, version)
		if err != nil {
			item.Failure = codec.Clip(err.Error())
		}

		a.Items = append(a.Items, item)
		size += itemBytes + len(item.Data) + len(item.Failure)
	}

	return a, nil
}

// versionOf returns the version in which this release encodes the events of s.
func (f Format) versionOf(s *kind.Stream) (schema.Version, error) {
	if !f.JSON { // if the requesting node wants a newer version, it converts the events itself
		return min(schema.Version(f.Version), s.Event.Head()), nil
	}

	version, err := s.Event.Resolve(f.Version)
	if err != nil {
		return 0, fmt.Errorf("events of stream %q: %w", s.Name, err)
	}

	return version, nil
}

func (f Format) encode(s *codec.Schema, event any, version schema.Version) ([]byte, error) {
	switch {
	case !f.JSON:
		return s.EncodeAs(nil, event, version)
	case f.Masked && statejson.Masks(reflect.TypeOf(event)):
		view, err := statejson.Show(event)
		if err != nil {
			return nil, err
		}

		return view.JSON, nil
	case f.Quoted:
		return s.EncodeJSONAs(wirejson.Quoted{Value: event}, version)
	}

	return s.EncodeJSONAs(event, version)
}
