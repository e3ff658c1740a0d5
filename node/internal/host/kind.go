package host

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/node/internal/codec"
	"github.com/segue-cluster/segue/node/internal/image"
)

// A Kind defines a type of process. It is immutable once the node has been created.
type Kind struct {
	image.Kind // under its first name

	Aliases     []string // further names
	Handlers    map[string]*Handler
	byType      map[reflect.Type]*Handler
	Limits      handoff.Limits
	Init        func(key string) any // returns a new *S
	StateType   reflect.Type         // pointer to the state
	StartEmpty  bool                 // a lost process starts anew
	Mirrors     int
	Durability  *handoff.Durability // nil: that of the node
	Snapshot    bool                // before each turn that may change the state
	NonBlocking bool                // local callers may run its turns
	Extra       []schema.Schema     // of values that the kind encodes itself
	Errors      segue.ErrorDecls
	Errs        []error

	// The lifecycle options, all optional. States are *S.
	Load        func(ctx context.Context, key string) (state any, err error)
	Activate    func(ctx context.Context, key string, state any) (deactivate func(Reason), err error)
	IdleTimeout time.Duration
}

// NewKind returns a kind without handlers.
func NewKind[S any](state *schema.Kind[S]) Kind {
	k := Kind{
		Kind:     image.Kind{Messages: map[string]image.Message{}},
		Handlers: map[string]*Handler{}, byType: map[reflect.Type]*Handler{},
		Init: func(string) any { return new(S) }, StateType: reflect.TypeFor[*S](),
	}

	if state == nil {
		k.Errs = append(k.Errs, errors.New("a kind has no schema"))

		return k
	}

	k.Kind = image.NewKind(state)
	if err := segue.ValidateKind(k.Name); err != nil {
		k.Errs = append(k.Errs, err)
	}

	return k
}

// Schemas returns the schemas of all states, messages and replies, sorted by name.
func Schemas(kinds ...*Kind) []schema.Schema {
	var list []schema.Schema

	for i := range kinds {
		list = append(list, kinds[i].Extra...)

		if kinds[i].State != nil {
			list = append(list, kinds[i].State.Schema)
		}

		for _, h := range kinds[i].Handlers {
			if h.Message != nil {
				list = append(list, h.Message.Schema)
			}

			if h.Reply != nil {
				list = append(list, h.Reply.Schema)
			}
		}
	}

	slices.SortFunc(list, func(a, b schema.Schema) int { return strings.Compare(a.Name(), b.Name()) })

	return list
}

// Handler is one message of a kind.
type Handler struct {
	Name        string
	Query       bool
	NonBlocking bool          // see [Kind]
	Internal    bool          // hidden from the gateway
	Message     *codec.Schema // nil: the message has no content
	Reply       *codec.Schema // nil: the reply has no content
	typ         reflect.Type  // of the message
	ReplyType   reflect.Type  // of the reply
	run         func(t *Turn, state, message any) (any, error)
	also        []string // other messages of the same Go type
}

// ValidLimits refuses limits under which nothing could be served.
func (k *Kind) ValidLimits() error {
	var errs []error

	for _, f := range [...]struct {
		name  string
		value int
	}{
		{"Mailbox", k.Limits.Mailbox},
		{"MailboxBytes", k.Limits.MailboxBytes},
		{"Lanes", k.Limits.Lanes},
		{"LaneReplies", k.Limits.LaneReplies},
		{"Once", k.Limits.Once},
		{"OnceReplies", k.Limits.OnceReplies},
		{"OnceIDs", k.Limits.OnceIDs},
	} {
		if f.value < 0 {
			errs = append(errs, fmt.Errorf("kind %s: limit %s is %d, want a positive value, or 0 for the default", k.Name, f.name, f.value))
		}
	}

	return errors.Join(errs...)
}

// AddHandler registers a handler with a kind and records any problem in the errors of the kind.
func AddHandler[S, M, R any](k *Kind, h *Handler, handle func(*Turn, *S, M) (R, error), messageSteps, replySteps []schema.Part) {
	name := h.Name
	h.typ, h.ReplyType = reflect.TypeFor[M](), reflect.TypeFor[R]()
	fail := func(err error) { k.Errs = append(k.Errs, fmt.Errorf("kind %s, message %q: %w", k.Name, name, err)) }

	var err error
	if h.Message, err = codec.Define[M](k.Name+"."+name, messageSteps); err != nil {
		fail(err)
	}

	if h.Reply, err = codec.Define[R](k.Name+"."+name+".reply", replySteps); err != nil {
		fail(err)
	}

	if t := reflect.TypeFor[*S](); t != k.StateType {
		fail(fmt.Errorf("its handler takes %v, but the state type is %v", t, k.StateType))
	}

	if k.Handlers[name] != nil {
		fail(errors.New("it has two handlers"))
	}

	h.run = func(t *Turn, state, message any) (any, error) {
		var m M

		switch x := message.(type) { // nil if it has no content
		case M:
			m = x
		case *M:
			m = *x
		}

		r, err := handle(t, state.(*S), m)

		return &r, err
	}

	k.Handlers[name] = h
	k.Messages[name] = image.Message{Request: h.Message, Reply: h.Reply}

	switch same := k.byType[h.typ]; {
	case same == nil, same.Query && !h.Query:
		k.byType[h.typ] = h
	case same.Query == h.Query:
		same.also = append(same.also, name)
	}
}

// HandlerNamed returns the message that has a name.
func (k *Kind) HandlerNamed(name string) (*Handler, error) {
	h := k.Handlers[name]
	if h == nil {
		return nil, fmt.Errorf("kind %s has no message %q: %w", k.Name, name, segue.ErrUnknownMessage)
	}

	return h, nil
}

// handlerOf finds the message of a Go value. One that changes goes before one
// that only reads.
func (k *Kind) handlerOf(message any) (*Handler, error) {
	t := reflect.TypeOf(message)
	if t != nil && t.Kind() == reflect.Pointer && k.byType[t] == nil { // protobuf messages are handled as pointers
		t = t.Elem()
	}

	switch h := k.byType[t]; {
	case h == nil:
	case len(h.also) > 0:
		return nil, fmt.Errorf("kind %s has several messages of type %v, %s and %s: give each its own type, or use Ask: %w",
			k.Name, t, h.Name, strings.Join(h.also, ", "), segue.ErrUnknownMessage)
	default:
		return h, nil
	}

	return nil, fmt.Errorf("kind %s has no message of type %v: %w", k.Name, t, segue.ErrUnknownMessage)
}

// UnknownKind names the kinds that there are: a name may be mistyped.
func UnknownKind(kinds map[string]*Kind, name string) error {
	return fmt.Errorf("kind %q: this release has only %s: %w",
		name, strings.Join(slices.Sorted(maps.Keys(kinds)), ", "), segue.ErrUnknownKind)
}
