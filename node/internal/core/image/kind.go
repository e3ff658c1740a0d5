package image

import (
	"fmt"
	"reflect"
	"strings"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/handoff/section"
	"github.com/segue-cluster/segue/internal/wire"
	"github.com/segue-cluster/segue/node/internal/core/codec"
)

// A Kind holds the schemas of a type of process.
type Kind struct {
	Name     string
	State    *codec.Schema   // with the large size limits for moving and storing states
	Layout   *section.Layout // nil if the state has no containers
	Messages map[string]Message
	Compact  bool // the state is a few scalars, so decoding it takes next to no memory

	// Held reports whether the node only holds its processes. Copies are decoded regardless. Optional.
	Held func() bool

	span      span // the schema versions in this major version
	lazy      bool // an encoded state can be validated without decoding it
	plain     bool // the state is not just scalars, and encoding and decoding it loses no field and runs no custom codec
	validates bool // decoding runs application code, such as an invariant
	Stamped   bool // the kind's processes carry every [Stamp]
}

const maxCompactBytes = 256

// A Message holds the schemas of a request and its reply. Each is nil if it has no content.
type Message struct{ Request, Reply *codec.Schema }

// NewKind returns a kind without messages.
func NewKind[S any](state *schema.Kind[S]) Kind {
	shape, _ := state.Shape(state.Head())

	return Kind{
		Name: state.Name(), State: codec.NewSchema(state.ForTransfer()), Layout: section.LayoutOf(reflect.TypeFor[S]()),
		Messages: map[string]Message{}, lazy: !strings.Contains(shape.String(), "map["),
		plain: wire.Plain(reflect.TypeFor[S]()) && !wire.Flat(reflect.TypeFor[S]()), validates: schema.Validates(state),
		span: spanOf(state.Manifest()), Compact: wire.Flat(reflect.TypeFor[S]()) && reflect.TypeFor[S]().Size() <= maxCompactBytes,
	}
}

// message returns the zero value if the kind or the message is unknown.
func (k *Kind) message(name string) Message {
	if k == nil {
		return Message{}
	}

	return k.Messages[name]
}

func (k *Kind) held() bool { return k != nil && k.Held != nil && k.Held() }

// HasContainers reports whether the kind is known and its state has containers.
func (k *Kind) HasContainers() bool { return k != nil && k.Layout != nil }

// current reports whether the state of a record has the schema that this release writes.
func (k *Kind) current(r *handoff.Record) bool {
	return k != nil && schema.Version(r.Schema) == k.State.Head() && k.State.Check(k.State.Head(), r.Fingerprint) == nil
}

// PresenceTick is the message of the presence timer. Package presence tracks the members, such as connected users,
// that are attached to a process, and this timer removes those that no node renews.
const PresenceTick = "segue-presence"

// DropsTimer reports whether a timer without a handler is dropped, instead of waiting for a release that has the
// handler. Only the presence timer is, because the next renewal of a member sets it again.
func (k *Kind) DropsTimer(message string) bool {
	_, handled := k.Messages[message]

	return message == PresenceTick && !handled
}

// CheckTimer returns an error if the kind could neither handle nor drop a timer.
func (k *Kind) CheckTimer(t handoff.Timer) error {
	if k.DropsTimer(t.Body.Name) {
		return nil
	}

	m, ok := k.Messages[t.Body.Name]
	if !ok {
		return fmt.Errorf("timer %q: the release has no message %q: %w", t.ID, t.Body.Name, segue.ErrUnknownMessage)
	}

	if _, err := codec.DecodeBody(m.Request, &t.Body); err != nil {
		return fmt.Errorf("timer %q: %w", t.ID, err)
	}

	return nil
}

// ConvertReply converts a cached reply to JSON, or to a version up to want, for a retry that
// comes from another release. A reply that cannot be converted stays unchanged.
func (k *Kind) ConvertReply(b *handoff.Body, encoding handoff.Codec, want uint32) {
	reply := k.message(b.Name).Reply
	if reply == nil || b.Codec == handoff.CodecNone {
		return
	}

	isJSON, wantsJSON := b.Codec == handoff.CodecJSON, encoding == handoff.CodecJSON
	if isJSON == wantsJSON && (isJSON || want == 0 || b.Version <= want) {
		return
	}

	v, err := codec.DecodeBody(reply, b)
	if err != nil {
		return
	}

	converted, err := codec.EncodeReply(reply, v, &handoff.Body{Name: b.Name, Codec: encoding}, want)
	if err == nil && len(converted.Bytes) <= wire.MaxRecord {
		*b = converted
	}
}
