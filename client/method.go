package client

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"strings"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/httpapi/apiwire"
)

const maxRequestID = 128

// A Method describes a handler or query with message type M and reply type R, which are encoded
// with encoding/json. Use struct{} for an empty message, or to ignore the reply.
type Method[M, R any] struct {
	// Kind and Name are the names of the kind and of the message.
	Kind, Name string
	// MessageVersion and ReplyVersion are the schema versions of M and R. A gateway of a later release converts
	// the message from, and the reply to, these versions. Default 1.
	MessageVersion, ReplyVersion uint32
}

// Call sends a message to the process with the given key, under a random request ID.
func (m Method[M, R]) Call(ctx context.Context, c *Client, key string, message M) (R, error) {
	return m.CallOnce(ctx, c, rand.Text(), key, message)
}

// CallOnce is [Method.Call] with an idempotency key of 1 to 128 printable ASCII characters
// without spaces. Repeating it within ten minutes returns the first outcome.
func (m Method[M, R]) CallOnce(ctx context.Context, c *Client, id, key string, message M) (R, error) {
	to := segue.Address{Kind: m.Kind, Key: key}
	fail := func(err error) (R, error) { return *new(R), fmt.Errorf("call %s on %q: %w", m.Name, to, err) }

	body, err := json.Marshal(&message)
	err = errors.Join(err, to.Validate(), validateID(id))
	if err != nil {
		return fail(fmt.Errorf("%w: %w", segue.ErrBadRequest, err))
	}

	body, err = c.call(ctx, &request{
		path: "/v1/call/" + apiwire.ProcessPath(to) + "/" + url.PathEscape(m.Name), id: id, body: body,
		messageVersion: cmp.Or(m.MessageVersion, 1), replyVersion: cmp.Or(m.ReplyVersion, 1),
	})
	if err != nil {
		return fail(c.cfg.Errors.Resolve(err))
	}

	reply, err := decodeReply[R](body)
	if err != nil {
		return fail(fmt.Errorf("%w: %w%.0w", segue.ErrOutcomeUnknown, err, segue.ErrApplied)) // for a query too, which m cannot tell
	}

	return reply, nil
}

func decodeReply[R any](body []byte) (reply R, err error) {
	err = decodeStrictly(body, &reply)
	if err != nil {
		err = fmt.Errorf("the reply does not match %T; check the type and ReplyVersion: %w", reply, err)
	}

	return reply, err
}

func decodeStrictly[T any](body []byte, into *T) error {
	if _, ignored := any(into).(*struct{}); ignored && json.Valid(body) {
		return nil
	}

	// The request names the schema version to send, so an unknown field cannot come from a newer release. It means
	// that T is wrong and would silently drop data.
	d := json.NewDecoder(bytes.NewReader(body))
	d.DisallowUnknownFields()

	return d.Decode(into)
}

func validateID(id string) error {
	if id == "" || len(id) > maxRequestID || strings.ContainsFunc(id, func(r rune) bool { return r <= ' ' || r > '~' }) {
		return fmt.Errorf("request ID %.40q: want 1 to %d printable ASCII characters without spaces", id, maxRequestID)
	}

	return nil
}
