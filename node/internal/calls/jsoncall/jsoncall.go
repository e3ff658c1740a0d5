// Package jsoncall converts between the JSON of clients and the bodies of requests and replies.
package jsoncall

import (
	"fmt"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/internal/httpapi"
	"github.com/segue-cluster/segue/internal/wire/wirejson"
	"github.com/segue-cluster/segue/node/internal/calls/router"
	"github.com/segue-cluster/segue/node/internal/core/codec"
	"github.com/segue-cluster/segue/node/internal/core/kind"
)

// Reply returns a reply as JSON, in the schema version and integer format that form asks for. It returns nil for a
// reply without content.
func Reply(h *kind.Handler, b *handoff.Body, form httpapi.Form) ([]byte, error) {
	switch {
	case b.Codec == handoff.CodecJSON && !form.Quoted: // the request ran with a JSON message, so its reply is JSON already
		return b.Bytes, nil
	case b.Codec == handoff.CodecNone && h == nil, h != nil && h.Reply == nil:
		return nil, nil
	case h == nil:
		return nil, unreadable(segue.ErrUnknownMessage)
	}

	v, err := codec.DecodeBody(h.Reply, b)
	if err != nil {
		return nil, unreadable(err)
	}

	to, err := h.Reply.Resolve(form.Reply)
	if err != nil {
		return nil, err
	}

	if form.Quoted {
		v = wirejson.Quoted{Value: v}
	}

	j, err := h.Reply.EncodeJSONAs(v, to)
	if err != nil {
		return nil, codec.WrapLimit(err)
	}

	return j, nil
}

// unreadable returns the error for a retry whose first attempt went through a newer release, so that the cached
// reply has a version that this release cannot decode.
func unreadable(err error) error {
	return fmt.Errorf("%w: the request ran, but this release cannot decode its reply; retry with the same Segue-Request-Id on a "+
		"node of the newer release: %w", segue.ErrOutcomeUnknown, err)
}

// Fill builds a request from a JSON body; an empty body means null. The handler is nil if this release does not
// define the message. The owner then decodes the JSON, and the request is treated as a write.
func Fill(q *router.Request, h *kind.Handler, message string, body []byte, form httpapi.Form) error {
	if len(body) == 0 {
		body = []byte("null")
	}

	if h == nil {
		if form != (httpapi.Form{}) {
			return fmt.Errorf("this release does not define message %q; use a node of another release: %w", message, segue.ErrNotYetServed)
		}

		q.Body = handoff.Body{Name: message, Codec: handoff.CodecJSON, Bytes: body}

		return nil
	}

	if h.Internal {
		return kind.RefuseInternal(q.Addr.Kind, message)
	}

	q.ReadOnly = h.Query
	q.Handler, q.Message = h, h.Message

	from, err := h.Message.Resolve(form.Message)
	if err != nil {
		return fmt.Errorf("message %q: %w", message, err)
	}

	to, err := h.Reply.Resolve(form.Reply)
	if err != nil {
		return fmt.Errorf("reply of %q: %w", message, err)
	}

	q.Want = uint32(to)

	if h.Message == nil {
		q.Body = handoff.Body{Name: h.Name}

		return nil
	}

	v, err := h.Message.DecodeInput(body, from)
	if err != nil {
		return fmt.Errorf("message %q: %w", message, codec.BadRequest(err))
	}

	q.Body, err = codec.EncodeBody(h.Name, h.Message, v)

	return err
}
