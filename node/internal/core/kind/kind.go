package kind

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/internal/base/prompt"
	"github.com/segue-cluster/segue/node/internal/core/codec"
	"github.com/segue-cluster/segue/node/internal/core/image"
)

// A Kind defines a type of process. It is immutable once the node has been created.
type Kind struct {
	image.Kind // its Name is the primary name, which nodes and records always use

	Aliases     []string            // further names
	Handlers    map[string]*Handler // by the original name of the message
	renamed     map[string]string   // maps later names of messages to the original ones
	byType      map[reflect.Type]*Handler
	Limits      handoff.Limits
	Init        func(key string) any // returns a new *S, where S is the state type
	StateType   reflect.Type         // pointer to the state
	StartEmpty  bool                 // a lost process starts anew
	Mirrors     int
	MirrorsSet  bool                // the kind overrides the node's default
	Durability  *handoff.Durability // nil for the node's default
	Retry       *RetryPolicy        // for handlers without a policy of their own; may be nil
	NonBlocking bool                // a local caller may run a turn on its own goroutine
	KeepDecoded bool                // idle states are not packed
	Pure        bool                // handlers have no outside effects, so replays may run writes too
	PureLoader  bool                // Load may run in a rehearsal
	HasInit     bool                // Init is not the default
	InitChanges []Change            // how Init and Load may differ between releases; Handler is empty
	Extra       []schema.Schema     // schemas of values that the kind encodes itself
	Errors      segue.ErrorDecls
	Errs        []error

	Streams          []*Stream
	reads            map[string]*atomic.Int64 // the last read of each stream, in Unix seconds; set by [NewSet]
	InternalPresence bool                     // gateway clients cannot register as present at a process; see package presence

	// The lifecycle options, all optional. States are *S.
	Load        func(ctx context.Context, key string) (state any, err error)
	Activate    func(ctx context.Context, key string, state any) (deactivate func(Reason), err error)
	IdleTimeout time.Duration

	ExpiryChange   string // why this release expires processes earlier than the last; may be empty
	MaxActivations int    // concurrent activation hooks on a node; 0 for the default

	LoadID, ActivateID FuncID // set by [NewSet]
}

// New returns a kind without handlers.
func New[S any](state *schema.Kind[S]) Kind {
	k := Kind{
		Messages: map[string]image.Message{},
		Handlers: map[string]*Handler{}, renamed: map[string]string{}, byType: map[reflect.Type]*Handler{},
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

// A Handler defines one message of a kind and the function that handles it.
type Handler struct {
	Name        string   // the original name, which nodes and records always use
	Renamed     []string // later names, of which the last is the current one
	Critical    []string // fields that an older owner must not ignore
	Changes     []Change
	Query       bool
	Retry       *RetryPolicy  // nil for the kind's default
	NonBlocking bool          // a local caller may run the handler on its own goroutine
	Prompt      bool          // cannot block, so it may run on the goroutine that reads a connection
	MayDelete   bool          // the message is a [prompt.Deletion]
	Internal    bool          // hidden from the gateway
	MustExist   bool          // the message does not create a missing process
	Message     *codec.Schema // nil: the message has no content
	Reply       *codec.Schema // nil: the reply has no content
	typ         reflect.Type  // the Go type of the message
	ReplyType   reflect.Type  // the Go type of the reply
	run         func(t Turn, state, message any) (any, error)
	also        []string // other messages of the same Go type
	ID          FuncID   // set by [NewSet]
	FullName    string   // "kind.message"; set by [NewSet]
	usage       *usage
}

// A Turn is the first argument of a handler. The host implements it.
type Turn interface {
	// OnCopy reports whether the handler runs on a copy of its process.
	OnCopy() bool
}

// Run calls the handler. The state is a *S, and the turn has the type that [AddHandler] was given.
func (h *Handler) Run(t Turn, state, message any) (reply any, err error) {
	return h.run(t, state, message)
}

// CurrentName returns the name under which the service registered the handler.
func (h *Handler) CurrentName() string {
	if n := len(h.Renamed); n > 0 {
		return h.Renamed[n-1]
	}

	return h.Name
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
func AddHandler[T Turn, S, M, R any](k *Kind, h *Handler, handle func(T, *S, M) (R, error), messageSteps, replySteps []schema.Part) {
	name := h.Name
	h.typ, h.ReplyType = reflect.TypeFor[M](), reflect.TypeFor[R]()
	h.Prompt = h.typ.Implements(reflect.TypeFor[prompt.Message]())
	h.MayDelete = h.typ.Implements(reflect.TypeFor[prompt.Deletion]())
	fail := func(err error) { k.Errs = append(k.Errs, fmt.Errorf("kind %s, message %q: %w", k.Name, name, err)) }

	var err error
	h.Message, err = codec.Define[M](k.Name+"."+name, messageSteps)
	if err != nil {
		fail(err)
	}

	if t := reflect.TypeFor[*S](); t != k.StateType {
		fail(fmt.Errorf("its handler takes %v, but the state type is %v", t, k.StateType))
	}

	if len(h.Critical) > 0 && err == nil {
		if err := h.Message.MarkCritical(h.Critical); err != nil {
			fail(fmt.Errorf("MustUnderstand: %w", err))
		}
	}

	h.Reply, err = codec.Define[R](k.Name+"."+name+".reply", replySteps)
	if err != nil {
		fail(err)
	}

	if err := k.addNames(h); err != nil {
		fail(err)
	}

	h.run = func(t Turn, state, message any) (any, error) {
		var m M

		switch x := message.(type) { // nil if the message has no content
		case M:
			m = x
		case *M:
			m = *x
		}

		r, err := handle(t.(T), state.(*S), m)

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

// addNames records the later names of a handler, before it is added to Handlers.
func (k *Kind) addNames(h *Handler) error {
	if k.Lookup(h.Name) != nil {
		return errors.New("it has two handlers")
	}

	for _, name := range h.Renamed {
		if name == "" || name[0] == '$' {
			return fmt.Errorf("%q is not a valid name", name)
		}

		if name == h.Name || k.renamed[name] != "" || k.Handlers[name] != nil {
			return fmt.Errorf("the name %q is used twice; former names stay reserved", name)
		}

		k.renamed[name] = h.Name
	}

	return nil
}

// Lookup returns the handler with a current or former name, or nil.
func (k *Kind) Lookup(name string) *Handler {
	if h := k.Handlers[name]; h != nil {
		return h
	}

	if first, ok := k.renamed[name]; ok {
		return k.Handlers[first]
	}

	return nil
}

// HandlerNamed is [Kind.Lookup] with an error for an unknown name.
func (k *Kind) HandlerNamed(name string) (*Handler, error) {
	h := k.Lookup(name)
	if h == nil {
		return nil, fmt.Errorf("kind %s has no message %q: %w", k.Name, name, segue.ErrUnknownMessage)
	}

	return h, nil
}

// handlerOf finds the handler for the Go type of a message. A write takes precedence over a query.
func (k *Kind) handlerOf(message any) (*Handler, error) {
	t := reflect.TypeOf(message)
	// A pointer selects the handler of its element type, unless a handler takes the pointer type itself, as those
	// of protobuf messages do.
	if t != nil && t.Kind() == reflect.Pointer && k.byType[t] == nil {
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

// MessageValue decodes a body into the value that its handler would receive.
func (k *Kind) MessageValue(b *handoff.Body) (any, error) {
	h := k.Handlers[b.Name]

	v, err := codec.DecodeBody(h.Message, b)
	if err != nil || v == nil {
		return reflect.Zero(h.typ).Interface(), err
	}

	return reflect.Indirect(reflect.ValueOf(v)).Interface(), nil
}
