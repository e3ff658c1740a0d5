package follow

import (
	"context"
	"errors"
	"fmt"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/internal/httpapi"
	"github.com/segue-cluster/segue/node/internal/calls/jsoncall"
	"github.com/segue-cluster/segue/node/internal/calls/router"
	"github.com/segue-cluster/segue/node/internal/core/eventlog"
	"github.com/segue-cluster/segue/node/internal/core/image"
	"github.com/segue-cluster/segue/node/internal/core/kind"
	"github.com/segue-cluster/segue/node/internal/process/host"
)

// The wire format of [answerMessage] and its reply.
type (
	answerRequest struct {
		Stream string       `msgpack:"s"`
		Public bool         `msgpack:"p"`
		Query  handoff.Body `msgpack:"q"`
		Want   uint32       `msgpack:"w"` // version of the reply
		Quoted bool         `msgpack:"i"` // encode 64-bit and big integers as strings; applies only to JSON
	}
	answer struct {
		Reply handoff.Reply     `msgpack:"r"`
		At    eventlog.Position `msgpack:"a"`
		Head  schema.Version    `msgpack:"h"` // if set, the query did not run and must be sent in this version
	}
)

// readAnswer runs a query and reads the position of a stream's last event. Both happen in one turn, so the reply
// reflects exactly the events up to that position.
func readAnswer(p host.Process, q *answerRequest) (*answer, error) {
	s, err := streamOf(p, q.Stream, q.Public)
	if err != nil {
		return nil, err
	}

	h, err := p.Kind().HandlerNamed(q.Query.Name)
	if err != nil {
		return nil, err
	}

	last, _ := s.Log(p.State).Locate(eventlog.Start{End: true}, 0)
	a := &answer{At: last.Toggle(p.Stamp(image.Generation))}

	switch {
	case !h.Query:
		err = notQuery(h)
	case q.Query.Codec == handoff.CodecJSON:
		a.Reply, err = queryJSON(p, h, q)
	case h.Message != nil && schema.Version(q.Query.Version) > h.Message.Head():
		a.Head = h.Message.Head()
	default:
		a.Reply, err = p.Query(q.Query, q.Want)
	}

	return a, err
}

func notQuery(h *kind.Handler) error {
	return fmt.Errorf("%q is not a query, and a stream can only start with a query's answer: %w", h.CurrentName(), segue.ErrBadRequest)
}

// queryJSON runs a query that arrived as JSON, because the gateway node's release does not define it.
func queryJSON(p host.Process, h *kind.Handler, q *answerRequest) (handoff.Reply, error) {
	form := httpapi.Form{Message: q.Query.Version, Reply: q.Want, Quoted: q.Quoted}
	typed := &router.Request{Addr: p.Addr}

	err := jsoncall.Fill(typed, h, q.Query.Name, q.Query.Bytes, form)
	if err != nil {
		return handoff.Reply{}, err
	}

	reply, err := p.Query(typed.Body, typed.Want)
	if err != nil || reply.Code != "" {
		return reply, err
	}

	text, err := jsoncall.Reply(h, &reply.Body, form)

	return handoff.Reply{Body: handoff.Body{Codec: handoff.CodecJSON, Bytes: text}}, err
}

// Answer runs an encoded query, and returns its reply with the position of the last event before it.
func (s *Service) Answer(ctx context.Context, t Topic, query *router.Request) (handoff.Body, eventlog.Position, error) {
	k := s.Names[t.Addr.Kind]
	q := &answerRequest{Stream: t.Stream, Public: t.Format.Public, Query: query.Body, Want: query.Want, Quoted: t.Format.Quoted}

	for {
		a, err := ask[answer](ctx, s, s.Router.Call, t, answerMessage, q, query)

		switch {
		case k != nil && k.Load != nil && query.ReadOnly && errors.Is(err, segue.ErrNotFound):
			err = s.Router.Call(ctx, query) // an ordinary call lets the kind's Load function create the process
		case err != nil:
		case a.Head != 0:
			err = s.Router.Offer(query, &q.Query, a.Head)
		case a.Reply.Code != "":
			err = kind.ReplyError(s.Names, t.Addr.Kind, &a.Reply)
		default:
			return a.Reply.Body, a.At, nil
		}

		if err != nil {
			return handoff.Body{}, eventlog.Position{}, err
		}
	}
}

// A JSONQuery returns a reply as JSON, with the position of the last event before it.
type JSONQuery func(ctx context.Context) ([]byte, eventlog.Position, error)

// PrepareJSON returns a function that runs a JSON query. It validates the query if this release defines it, and
// otherwise leaves that to the owner.
func (s *Service) PrepareJSON(t Topic, name string, message []byte, form httpapi.Form) (JSONQuery, error) {
	var h *kind.Handler
	if k := s.Names[t.Addr.Kind]; k != nil {
		h = k.Lookup(name)
	}

	q := s.Router.Acquire()
	q.Addr = t.Addr

	var err error

	switch {
	case h == nil:
		q.Body, q.Want = handoff.Body{Name: name, Codec: handoff.CodecJSON, Version: form.Message, Bytes: message}, form.Reply
	case !h.Query:
		err = notQuery(h)
	default:
		err = jsoncall.Fill(q, h, name, message, form)
	}

	return func(ctx context.Context) ([]byte, eventlog.Position, error) {
		reply, at, err := s.Answer(ctx, t, q)
		if err != nil || h == nil {
			return reply.Bytes, at, err
		}

		text, err := jsoncall.Reply(h, &reply, form)

		return text, at, err
	}, err
}
