package node

import (
	"cmp"
	"errors"
	"fmt"
	"math/rand/v2"
	"reflect"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/client"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/node/internal/core/codec"
	"github.com/segue-cluster/segue/node/internal/core/eventlog"
	"github.com/segue-cluster/segue/node/internal/core/kind"
	"github.com/segue-cluster/segue/node/internal/process/host"
)

// maxEventBytes limits an encoded event.
const maxEventBytes = 256 << 10

// epochLimit bounds the epochs of an event log, so that they stay exact in tools that read JSON numbers as floats.
// Unlike a shard's epoch, these are random numbers that tell diverged copies of a log apart; see
// docs/internals/streams.md.
const epochLimit = 1 << 53

// A Stream is a typed reference to a sequence of events that each process of a kind has. S is the
// kind's state type, and E the event type. Create it with [DeclareStream].
type Stream[S, E any] struct {
	kind, name string
	options    []MessageOption
}

// DeclareStream names a stream of the kind with the given state. E is a struct, and the name must
// differ from those of the kind's messages. The options are [MessageSteps] and [Internal].
//
//	var Chat = node.DeclareStream[Line](Room, "chat")
//	var Rooms = node.NewKind(Room, Say.On(onSay),
//		Chat.In(func(r *room) *node.EventLog[Line] { return &r.Chat }, node.Retention{Count: 1000}))
func DeclareStream[E, S any](state *schema.Kind[S], name string, options ...MessageOption) Stream[S, E] {
	return Stream[S, E]{kind: state.Name(), name: name, options: options}
}

// In registers the stream with the field of the state that holds its events. Pass the result to [NewKind].
func (s Stream[S, E]) In(field func(state *S) *EventLog[E], keep Retention) KindOption {
	return func(k *Kind) {
		e := evolutionOf(s.options)
		event, err := codec.Define[E](s.kind+"."+s.name, stepsOf[E](e.message))

		switch {
		case err != nil:
		case k.def.Name != s.kind:
			err = fmt.Errorf("it is declared for kind %q", s.kind)
		case event == nil || reflect.TypeFor[E]().Kind() != reflect.Struct:
			err = fmt.Errorf("its event type is %v, want a struct with fields", reflect.TypeFor[E]())
		case keep == (Retention{}) || keep.Count < 0 || keep.Bytes < 0 || keep.Age < 0:
			err = fmt.Errorf("its retention is %+v, want at least one limit and no negative one", keep)
		case e.needsHandler() || len(e.changes)+len(e.errs) > 0:
			err = errors.New("only the options MessageSteps and Internal apply to a stream")
		default:
			err = cmp.Or(segue.ValidateKind(s.name), kind.CheckContainer(&k.def, field))
		}

		if err != nil {
			k.def.Errs = append(k.def.Errs, fmt.Errorf("kind %s, stream %q: %w", k.def.Name, s.name, err))

			return
		}

		k.def.Stamped = true
		k.def.Extra = append(k.def.Extra, event.Schema)
		k.def.Streams = append(k.def.Streams, &kind.Stream{
			Name: s.name, Event: event, Internal: e.internal, Retention: eventlog.Retention(keep),
			Log: func(state any) eventlog.Reader { return &field(state.(*S)).log },
		})
	}
}

// needsHandler reports whether an option is set that applies neither to a stream nor to presence.
func (e *evolution) needsHandler() bool {
	return len(e.reply)+len(e.former)+len(e.critical) > 0 || e.mustExist || e.retry != nil
}

// Append adds a copy of an event to the handler's state. Followers receive it once the turn is
// acknowledged. Like any change of the state, it is undone if the turn fails. It
// outlives [Turn.End] just long enough for connected followers.
//
// It fails in a query, and for an event that cannot be encoded or exceeds 256 KiB.
func (s Stream[S, E]) Append(t *Turn, state *S, event E) error {
	turn := (*host.Turn)(t)
	if !turn.Writable() {
		return fmt.Errorf("stream %q of %s: cannot append in a query, or after the handler has returned: %w",
			s.name, t.Address(), segue.ErrBadRequest)
	}

	def, err := s.definition(turn.Kind())
	if err != nil {
		return err
	}

	encoded, err := def.Event.Encode(&event)
	if err == nil {
		err = def.Event.Valid(&event)
	}

	if err == nil && len(encoded) > maxEventBytes {
		err = fmt.Errorf("it has %d bytes, the limit is %d: %w", len(encoded), maxEventBytes, segue.ErrTooLarge)
	}

	if err != nil {
		return fmt.Errorf("event for stream %q of %s: %w", s.name, t.Address(), codec.BadRequest(err))
	}

	log := def.Log(state).(*eventlog.Log[E])
	// A replay compares the resulting states of two releases. Omit the epoch, time and size and trim nothing, so
	// that only the events can differ.
	if turn.OnCopy() {
		log.Append(event, eventlog.Stamp{}, eventlog.Retention{})
	} else {
		log.Append(event, eventlog.Stamp{Epoch: rand.Uint64N(epochLimit), Time: turn.Now(), Bytes: int64(len(encoded))}, def.Retention)
	}

	return nil
}

// Client returns the stream for followers outside the cluster. It carries this release's schema version of E.
func (s Stream[S, E]) Client() client.Stream[E] {
	return client.Stream[E]{Kind: s.kind, Name: s.name, Version: uint32(1 + len(stepsOf[E](evolutionOf(s.options).message)))}
}

// definition returns the stream as a kind has registered it. The kind may be nil.
func (s Stream[S, E]) definition(k *kind.Kind) (*kind.Stream, error) {
	def := k.Stream(s.name)
	if def != nil && k.Name == s.kind && k.StateType == reflect.TypeFor[*S]() {
		if _, same := def.Event.Schema.(*schema.Kind[E]); same {
			return def, nil
		}
	}

	return nil,
		fmt.Errorf("stream %q of kind %s is not registered here with events of type %v; pass the result of its method In to NewKind: %w",
			s.name, s.kind, reflect.TypeFor[E](), segue.ErrUnknownMessage)
}
