package codec

import (
	"errors"
	"fmt"
	"reflect"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/internal/devmode"
	"github.com/segue-cluster/segue/internal/wire"
)

// EncodeBody encodes a message or reply in its newest version. A nil schema gives a body without content.
func EncodeBody(name string, s *Schema, v any) (handoff.Body, error) {
	if s == nil {
		return handoff.Body{Name: name}, nil
	}

	b, err := s.Encode(v)
	if err != nil {
		return handoff.Body{}, fmt.Errorf("message %q: %w", name, BadRequest(err))
	}

	if len(b) > wire.MaxRecord {
		return handoff.Body{}, fmt.Errorf("message %q has %d bytes, the limit is %d: %w", name, len(b), wire.MaxRecord, segue.ErrTooLarge)
	}

	body := handoff.Body{
		Name: name, Version: uint32(s.Head()), Fingerprint: s.FingerprintOf(s.Head()), Codec: handoff.CodecMsgpack, Bytes: b,
	}

	if s.flat && reflect.TypeOf(v).Kind() != reflect.Pointer { // a non-pointer value in an interface is immutable
		body.Value = v
	}

	return body, nil
}

// EncodeReply encodes a reply for its caller: as JSON if the request was JSON, and otherwise in the newest version
// up to want. A want of 0 sets no limit.
func EncodeReply(s *Schema, v any, request *handoff.Body, want uint32) (handoff.Body, error) {
	switch {
	case s == nil:
		return handoff.Body{Name: request.Name}, nil
	case request.Codec == handoff.CodecJSON:
		b, err := s.EncodeJSON(v)
		if err != nil {
			return handoff.Body{}, WrapLimit(err)
		}

		return handoff.Body{Name: request.Name, Codec: handoff.CodecJSON, Bytes: b}, nil
	}

	to := s.Head()
	if want != 0 && schema.Version(want) < to {
		to = schema.Version(want)
	}

	b, err := s.EncodeAs(nil, v, to)
	if err != nil {
		return handoff.Body{}, WrapLimit(err)
	}

	body := handoff.Body{
		Name: request.Name, Version: uint32(to), Fingerprint: s.FingerprintOf(to), Codec: handoff.CodecMsgpack, Bytes: b,
	}

	if s.flat && to == s.Head() { // a reply is not modified after its handler returns
		body.Value = v
	}

	return body, nil
}

// DecodeBody decodes what EncodeBody made, in any version that s reads, or a
// JSON body. It returns a value or a pointer to one, which must not be changed,
// and nil for a body without content.
func DecodeBody(s *Schema, b *handoff.Body) (any, error) {
	switch {
	case s == nil:
		return nil, nil //nolint:nilnil // a body without a schema has no value to decode
	case b.Value != nil:
		return b.Value, nil
	case b.Codec == handoff.CodecJSON:
		v, err := s.DecodeJSON(b.Bytes)
		if err != nil {
			return nil, BadRequest(err)
		}

		return v, nil
	case b.Codec == handoff.CodecNone:
		return s.New(), nil
	}

	v := schema.Version(b.Version)
	if v > s.Head() {
		return nil, fmt.Errorf("version %d, but this release supports up to %d: %w", v, s.Head(), segue.ErrNotYetServed)
	}

	if err := s.Check(v, schema.Fingerprint(b.Fingerprint)); err != nil {
		return nil, BadRequest(err)
	}

	x, err := s.DecodeFrom(nil, b.Bytes, v)
	if err != nil {
		return nil, BadRequest(err)
	}

	return x, nil
}

// Downgrade converts b to version to, if b is newer. After an error, b is unchanged.
func (s *Schema) Downgrade(b *handoff.Body, to schema.Version) error {
	from := schema.Version(b.Version)
	if b.Codec != handoff.CodecMsgpack || from <= to {
		return nil
	}

	bytes, err := s.Migrate(nil, b.Bytes, from, to)
	if err == nil {
		err = s.checkCritical(b.Bytes, from, bytes, to)
	}

	if err != nil {
		return fmt.Errorf("message %q in version %d: %w", b.Name, to, err)
	}

	b.Version = uint32(to)
	b.Fingerprint = s.FingerprintOf(to)
	b.Bytes = bytes
	b.Value = nil

	return nil
}

// BadRequest blames a codec error on the sender. The result matches [segue.ErrTooLarge] if a limit was exceeded,
// and otherwise [segue.ErrBadRequest].
func BadRequest(err error) error {
	err = WrapLimit(err)
	if errors.Is(err, segue.ErrTooLarge) {
		return err
	}

	return fmt.Errorf("%w: %w", segue.ErrBadRequest, err)
}

// WrapLimit wraps err in [segue.ErrTooLarge] if it reports an exceeded schema limit.
func WrapLimit(err error) error {
	if e, ok := errors.AsType[*schema.Error](err); ok && e.Class == schema.ClassLimit {
		return fmt.Errorf("%w: %w", segue.ErrTooLarge, err)
	}

	return err
}

// Schema wraps a schema, and caches the fingerprints that every body and record carries.
type Schema struct {
	schema.Schema

	input        schema.Schema // the same schema with the limits for clients
	Oldest       schema.Version
	fingerprints []schema.Fingerprint
	critical     []reflect.StructField // fields whose values Downgrade must not lose
	wasEmpty     bool                  // the first version of a message has no fields
	// flat is set if values can be passed to another process on this node without decoding, because a copy shares
	// no mutable memory with the original. It is never set for states, which keep changing.
	flat bool
}

// NewSchema caches the fingerprints of s.
func NewSchema(s schema.Schema) *Schema {
	m := s.Manifest()

	return &Schema{Schema: s, input: s, Oldest: m.Oldest, fingerprints: m.Fingerprints}
}

// DecodeInput decodes the JSON of a client in a version. Unlike a value that a handler has built, the input must be within the
// default [schema.Limits], also in the encoding that the owner decodes.
func (s *Schema) DecodeInput(b []byte, from schema.Version) (any, error) {
	v, err := s.input.DecodeJSONFrom(b, from)
	if err == nil {
		b, err = s.input.Encode(v)
	}

	if err == nil {
		_, err = s.input.Decode(b)
	}

	return v, err
}

// FingerprintOf returns the fingerprint of a version, zero if it is unknown.
func (s *Schema) FingerprintOf(v schema.Version) [8]byte {
	i := int(v) - int(s.Oldest)
	if i < 0 || i >= len(s.fingerprints) {
		return [8]byte{}
	}

	return s.fingerprints[i]
}

// Resolve checks and returns the version that a client has requested. Zero means the newest.
func (s *Schema) Resolve(v uint32) (schema.Version, error) {
	if mode := devmode.Current(); mode != nil && s != nil {
		v = mode.Version(s.Name(), v)
	}

	switch {
	case s == nil: // the message has no content
		return 0, nil
	case v == 0:
		return s.Head(), nil
	case schema.Version(v) > s.Head():
		return 0, fmt.Errorf("version %d, but this node's release supports up to %d; use a node of a newer release: %w",
			v, s.Head(), segue.ErrNotYetServed)
	case schema.Version(v) < s.Oldest:
		return 0, fmt.Errorf("version %d, but the oldest that this release supports is %d: %w", v, s.Oldest, segue.ErrBadRequest)
	}

	return schema.Version(v), nil
}

// Define returns the schema of a message, reply or event, or nil if T is an empty struct. Handlers build these from states,
// so the schema has the limits of a state. The transport limits their size.
func Define[T any](name string, parts []schema.Part) (*Schema, error) {
	if t := reflect.TypeFor[T](); t.Kind() == reflect.Struct && t.NumField() == 0 {
		return nil, nil //nolint:nilnil // an empty struct needs no schema
	}

	k, err := schema.Define[T](name, schema.Version(1+len(parts)), parts...)
	if err != nil {
		return nil, fmt.Errorf("schema: %w", err)
	}

	first, _ := k.Shape(k.Oldest())
	fields, isStruct := first.Fields()

	v := NewSchema(k.ForTransfer())
	v.input = k
	v.wasEmpty = isStruct && len(fields) == 0
	// A part may declare an invariant, which only decoding checks, so a schema with parts must not skip decoding.
	v.flat = len(parts) == 0 && wire.Flat(reflect.TypeFor[T]())

	return v, nil
}
