package node

import (
	"fmt"
	"maps"
	"reflect"
	"slices"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/internal/stateprobe"
	"github.com/segue-cluster/segue/internal/testkit/querycheck"
	"github.com/segue-cluster/segue/node/internal/core/kind"
	"github.com/segue-cluster/segue/node/internal/process/host"
)

// A Kind is a named type of process, with its state, messages and limits. Create it with
// [NewKind] and list it in [Config]. It is immutable.
type Kind struct {
	queryHook //nolint:unused // package querycheck calls the promoted method

	def kind.Kind
}

// queryHook lets package seguetest learn of queries that change state. [Kind] embeds it under this unexported name
// to keep it out of the public API.
type queryHook = querycheck.Hook //nolint:unused // Kind embeds this alias

// OnLost is the policy for a process whose state was lost with its node.
type OnLost uint8

// The policies for lost processes.
const (
	// Refuse fails calls with [segue.ErrProcessLost]. If a shard lost processes whose addresses are unknown, calls
	// to every nonexistent process of that shard fail, since any of them may have been lost.
	Refuse OnLost = iota
	// Empty recreates the process with its initial state at its next message.
	Empty
)

// A KindOption configures a kind.
type KindOption func(*Kind)

// NewKind creates a kind from its state's schema, its handlers and other options. The kind has
// the schema's name; [Alias] adds more. [New] reports all errors in the definition.
func NewKind[S any](state *schema.Kind[S], options ...KindOption) Kind {
	k := Kind{def: kind.New(state)}
	if state == nil {
		return k
	}

	for _, o := range options {
		o(&k)
	}

	for _, h := range k.def.Handlers {
		h.NonBlocking = k.def.NonBlocking
	}

	for _, s := range k.def.Streams {
		if k.def.Lookup(s.Name) != nil || k.def.Stream(s.Name) != s {
			k.def.Errs = append(k.def.Errs, fmt.Errorf("kind %s, stream %q: another stream or a message has the same name",
				k.def.Name, s.Name))
		}
	}

	if err := k.def.Errors.Validate(); err != nil {
		k.def.Errs = append(k.def.Errs, fmt.Errorf("kind %s: %w", k.def.Name, err))
	}

	return k
}

// Name returns the kind's primary name.
func (k *Kind) Name() string { return k.def.Name }

// On registers the handler of a message that may change the state. It is the untyped form of [Declare] with
// [Handle.On], which most code should use. S is the state type, M the message type and R the reply type; use
// struct{} for an empty message or reply. Handlers of one process never run concurrently.
//
// If the handler returns an error, the caller receives it, and changes that the handler made
// are kept. They are also kept if the reply is too large to be cached for retries (see
// [Limits]). In both cases a process that the message created continues to exist,
// unless the handler calls [Turn.End].
func On[S, M, R any](name string, handle func(t *Turn, state *S, message M) (R, error), options ...MessageOption) KindOption {
	return func(k *Kind) { register(k, &kind.Handler{Name: name}, handle, options) }
}

// Query registers the handler of a read-only message. It is the untyped form of [DeclareQuery] with
// [QueryHandle.On], which most code should use. A query may run again if its reply is lost, and adds no cost to a
// handoff. If it panics, the call fails and the process continues. The handler must not change the state: such
// changes are not rolled back, and are lost in a failover or handoff. A rehearsal also runs it on copies of
// processes, so it must have no other effects either. A cluster of package seguetest fails the test if a query
// changes the state.
func Query[S, M, R any](name string, handle func(t *Turn, state *S, message M) (R, error), options ...MessageOption) KindOption {
	return func(k *Kind) { register(k, &kind.Handler{Name: name, Query: true}, handle, options) }
}

// Init sets the function that creates a new process's state, at its first message. The default
// is the zero value.
func Init[S any](f func(key string) S) KindOption {
	return func(k *Kind) {
		if t := reflect.TypeFor[*S](); t != k.def.StateType {
			k.def.Errs = append(k.def.Errs, fmt.Errorf("kind %s: its Init returns %v, but the state type is %v",
				k.def.Name, t, k.def.StateType))
		}

		k.def.HasInit = true
		k.def.Init = func(key string) any {
			s := f(key)

			return &s
		}
	}
}

// Alias adds a name to the kind: alias/key then addresses the process name/key in calls, sent
// messages, the gateway and the CLI. Use it to rename a kind. The primary name, that of the
// schema, remains in state.lock, metrics, logs and [Turn.Address].
//
// Only releases that declare the alias accept it. It must not be the current or former name of
// another kind.
func Alias(name string) KindOption {
	return func(k *Kind) {
		if err := segue.ValidateKind(name); err != nil {
			k.def.Errs = append(k.def.Errs, fmt.Errorf("kind %s: its alias: %w", k.def.Name, err))
		}

		k.def.Aliases = append(k.def.Aliases, name)
	}
}

// Limits bound the mailbox and the reply cache of one process; see [WithLimits]. All fields are of type int, and a zero
// field selects its default.
//
// A request that exceeds a limit of the mailbox fails with [segue.ErrMailboxFull], and does not run:
//
//   - Mailbox is the number of queued requests. Default 1,024.
//   - MailboxBytes is the size of their messages. Default 8 MiB.
//
// A process caches its last reply to each caller, so that the node's retries take effect once:
//
//   - Lanes is the number of callers without a request ID that may have been active within the last second. Further
//     ones wait. Default 256.
//   - LaneReplies is the size of their cached replies, besides the newest larger one. Default 64 KiB.
//
// It also remembers the request IDs of [Handle.CallOnce] and of the gateway:
//
//   - Once is the number of IDs that are remembered with their replies. Default 1,024.
//   - OnceReplies is the size of those replies, besides the newest larger one. Default 256 KiB.
//   - OnceIDs is the number of older IDs that are remembered without replies, at about 24 bytes each. Above half of it,
//     new IDs are throttled with [segue.ErrBusy]. Default 5,000,000, which sustains about 3,800 IDs a second.
//
// These sizes do not limit a reply, which may have 8 MiB.
type Limits = handoff.Limits

// WithLimits sets the [Limits] of each process's mailbox and reply cache:
//
//	node.WithLimits(node.Limits{Mailbox: 4096})
func WithLimits(l Limits) KindOption {
	return func(k *Kind) { k.def.Limits = l }
}

// WithSchemas declares the schemas of values that the kind keeps in encoded form, so that
// state.lock and the compatibility checks between releases cover them. Converting such values
// is up to the kind's own steps.
func WithSchemas(schemas ...schema.Schema) KindOption {
	return func(k *Kind) { k.def.Extra = append(k.def.Extra, schemas...) }
}

// WhenLost sets the policy for calls to a process whose state was lost with its node. The
// default is [Refuse].
func WhenLost(o OnLost) KindOption {
	return func(k *Kind) { k.def.StartEmpty = o == Empty }
}

// Mirrors sets the number of mirrors of each process, 0 or 1. A mirror is a second node that
// stores each change before it is acknowledged, and takes over if the owner fails. Every write
// waits for it. Mirroring is per shard: if a shard has a process of a mirrored kind, all of
// its processes are mirrored. It overrides [Config].Mirrors.
func Mirrors(n int) KindOption {
	return func(k *Kind) {
		k.def.Mirrors, k.def.MirrorsSet = n, true
		if n < 0 || n > 1 {
			k.def.Errs = append(k.def.Errs, fmt.Errorf("kind %s: %d mirrors, want 0 or 1", k.def.Name, n))
		}
	}
}

// NonBlocking declares that the kind's handlers return promptly: they do no I/O, make no calls
// and wait for nothing. [Call], [CallOnce] and [Ask] then usually run the handler of an idle
// local process on the calling goroutine, which saves two goroutine switches. A caller runs at
// most one turn.
//
// Workers still run queued turns, timers, sent messages, calls from other nodes, from the gateway
// or with [Turn.Context], turns that first create or load the state, and all turns of a kind
// with [OnActivate]. Ordering, panic recovery, mirrors, durability and handoffs are unaffected.
//
// Two things differ when a turn runs on its caller:
//
//   - Neither a deadline nor cancellation ends the call until the turn has ended, including any
//     restore after a panic. Both still apply before the turn, and while the reply waits for a
//     mirror or the store.
//   - A handler that calls [runtime.Goexit], as testing.T.FailNow does, ends the calling
//     goroutine. Its process is treated as after a panic.
func NonBlocking() KindOption {
	return func(k *Kind) { k.def.NonBlocking = true }
}

// KeepDecoded keeps the states of idle processes as Go values. Otherwise, under memory pressure or
// with [Config].PackIdle, a node encodes an idle state that consists of plain data, and decodes it for
// the next turn. As in a move, the state then loses the spare capacity of slices, the monotonic
// readings of times, and any sharing of memory with variables outside it.
func KeepDecoded() KindOption {
	return func(k *Kind) { k.def.KeepDecoded = true }
}

// Errors declares errors that keep their identity when a handler returns or wraps them: callers
// on any node can use [errors.Is] and [errors.As], and the gateway answers with the status and
// code of the first declaration that matches. They also match [segue.ErrHandler].
// Pages and limited tokens get only that error's own text and value.
//
//	node.Errors(
//		segue.DeclareError("auction_closed", http.StatusGone, ErrClosed),
//		segue.DeclareErrorType[*LowBidError]("bid_too_low", http.StatusConflict))
func Errors(declared ...segue.ErrorDecl) KindOption {
	return func(k *Kind) { k.def.Errors = append(k.def.Errors, declared...) }
}

// A MessageOption configures one message of a kind.
type MessageOption func(*evolution)

// Internal hides a message from the gateway, which answers [segue.ErrUnknownMessage]. Timers,
// [Turn.Send] and [Call] can still send it.
func Internal() MessageOption {
	return func(e *evolution) { e.internal = true }
}

// MustExist keeps a message from creating its process. If the process does not exist, and no [Loader] finds it, a
// call fails with [segue.ErrNotFound] and a sent message becomes a dead letter.
func MustExist() MessageOption {
	return func(e *evolution) { e.mustExist = true }
}

// RenamedFrom declares the former names of a message, oldest first. The gateway and [Ask] accept
// all of its names. Nodes, timers, sent messages, state.lock and gates keep using the oldest one, so
// pending work survives both the rollout and a rollback. Keep the option for good.
func RenamedFrom(names ...string) MessageOption {
	return func(e *evolution) { e.former = append(e.former, names...) }
}

// MustUnderstand marks fields of the message, by their Go names, that an owner on an older release must not
// ignore. If converting the message for that owner with [MessageSteps] would lose the value of such a field, a
// call that no rollout can serve fails with [segue.ErrNotYetServed] before it runs, and a sent message waits. No value is lost if the field
// holds the default that its step fills in for older messages.
func MustUnderstand(fields ...string) MessageOption {
	return func(e *evolution) { e.critical = append(e.critical, fields...) }
}

// MessageSteps declares the steps from earlier versions of the message, oldest first. The
// message's version is the number of steps plus one. A type that several handlers use can declare its
// steps once instead; see [schema.Steps]. This option then overrides them.
func MessageSteps(steps ...schema.Part) MessageOption {
	return func(e *evolution) { e.message = append([]schema.Part{}, steps...) }
}

// ReplySteps is [MessageSteps] for the reply.
func ReplySteps(steps ...schema.Part) MessageOption {
	return func(e *evolution) { e.reply = append([]schema.Part{}, steps...) }
}

// stepsOf returns the steps of a message, reply or event: those of its option, which are nil without one, or else
// those of its type.
func stepsOf[T any](option []schema.Part) []schema.Part {
	if t, ok := any(new(T)).(interface{ Steps() schema.Steps[T] }); ok && option == nil {
		return t.Steps()
	}

	return option
}

// Schemas returns the schemas of the kinds' states, messages and replies, sorted by name. If [New] would refuse the
// kinds, the list ends with a placeholder that makes schematest.Lock fail with the reasons.
func Schemas(kinds ...Kind) []schema.Schema {
	list := schemasOf(kinds)

	for i, s := range list {
		if j := slices.IndexFunc(kinds, func(k Kind) bool { return k.def.Name == s.Name() }); j >= 0 {
			list[i] = &handledState{s, slices.Collect(maps.Keys(kinds[j].def.Handlers))}
		}
	}

	if err := validDefinitions(kinds); err != nil {
		list = append(list, &refusedKinds{schema.MustDefine[struct{ Invalid bool }]("invalid-kinds", 1), err})
	}

	return list
}

func schemasOf(kinds []Kind) []schema.Schema { return kind.Schemas(definitions(kinds)...) }

// handledState carries the handlers of a kind through [Schemas], since those without content have no schema.
type handledState struct {
	schema.Schema

	handlers []string
}

var _ stateprobe.Handled = (*handledState)(nil)

// Handlers implements [stateprobe.Handled].
func (s *handledState) Handlers() []string { return s.handlers }

// refusedKinds carries an error through [Schemas], which has no result for one.
type refusedKinds struct {
	schema.Schema

	err error
}

var _ stateprobe.Refused = (*refusedKinds)(nil)

// Refusal implements [stateprobe.Refused].
func (r *refusedKinds) Refusal() error { return r.err }

type evolution struct {
	message, reply   []schema.Part
	former, critical []string
	internal         bool
	mustExist        bool
	retry            *RetryPolicy
	changes          []kind.Change
	errs             []error
}

func evolutionOf(options []MessageOption) evolution {
	var e evolution
	for _, o := range options {
		o(&e)
	}

	return e
}

func definitions(kinds []Kind) []*kind.Kind {
	list := make([]*kind.Kind, len(kinds))
	for i := range kinds {
		list[i] = &kinds[i].def

		if report := querycheck.Reporter(&kinds[i]); report != nil {
			list[i] = list[i].CheckingQueries(report)
		}
	}

	return list
}

func register[S, M, R any](k *Kind, h *kind.Handler, handle func(*Turn, *S, M) (R, error), options []MessageOption) {
	e := evolutionOf(options)
	h.MustExist = e.mustExist

	names := slices.Concat(e.former, []string{h.Name})
	h.Name = names[0]
	h.Renamed = names[1:]
	h.Critical = e.critical
	h.Internal = e.internal
	h.Changes, h.Retry = e.changesOf(k, h.Name), e.retryOf(k, h)
	kind.AddHandler(&k.def, h, func(t *host.Turn, state *S, m M) (R, error) { return handle((*Turn)(t), state, m) },
		stepsOf[M](e.message), stepsOf[R](e.reply))
}
