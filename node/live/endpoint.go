package live

import (
	"fmt"
	"reflect"
	"slices"

	"github.com/segue-cluster/segue/internal/wire"
	"github.com/segue-cluster/segue/node"
	"github.com/segue-cluster/segue/node/internal/core/codec"
	"github.com/segue-cluster/segue/node/internal/core/kind"
)

// An Endpoint is a result of [Stream], [Query] or [Call]. It may be [node.Internal], which hides it only from the gateway.
type Endpoint interface{ definition() endpoint }

// An endpoint is an [Endpoint] without its type parameters. Its values are pointers, as the codecs use them.
type endpoint struct {
	action          Action
	kindName, name  string
	inType, outType reflect.Type
	bind            func(a Access, message any)            // may be nil
	filter          func(a Access, shared any) (any, bool) // may be nil
	absent          bool                                   // set by WithoutPresence: subscribers are not attached as members

	// Set by resolve.
	kind    *kind.Kind
	handler *kind.Handler // nil for a stream
	in, out *codec.Schema // of the message, and of the reply or event; nil if that is empty
}

// A StreamEndpoint exposes a stream with events of type E. Its methods return changed copies.
type StreamEndpoint[E any] struct{ e endpoint }

// Stream lets pages follow a stream. If its kind declares [node.Presence], a follower is attached as its member, and
// receives events only while the presence handler accepts it.
func Stream[S, E any](s node.Stream[S, E]) StreamEndpoint[E] {
	c := s.Client()

	return StreamEndpoint[E]{endpoint{action: Follow, kindName: c.Kind, name: c.Name, outType: reflect.TypeFor[E]()}}
}

// Filter sets the function that returns a member's view of an event, or false to withhold it. The function gets
// its own copy, in this release's version.
func (s StreamEndpoint[E]) Filter(filter func(a Access, event E) (E, bool)) StreamEndpoint[E] {
	s.e.filter = onCopy(filter)

	return s
}

// WithoutPresence keeps followers from being attached. Only [Config].Authorize can then refuse them.
func (s StreamEndpoint[E]) WithoutPresence() StreamEndpoint[E] {
	s.e.absent = true

	return s
}

func (s StreamEndpoint[E]) definition() endpoint { return s.e }

// A MessageEndpoint exposes a message of type M with a reply of type R. Its methods return changed copies.
type MessageEndpoint[M, R any] struct{ e endpoint }

// Call lets pages send a message. Each call takes effect at most once.
func Call[S, M, R any](h node.Handle[S, M, R]) MessageEndpoint[M, R] {
	return messageEndpoint[M, R](Write, h.Method().Kind, h.Method().Name)
}

// Query lets pages call and watch a query, and begin a stream with its answer. If its kind declares
// [node.Presence], a watcher is attached as its member, and receives answers only while the presence handler accepts it.
func Query[S, M, R any](q node.QueryHandle[S, M, R]) MessageEndpoint[M, R] {
	return messageEndpoint[M, R](Read, q.Method().Kind, q.Method().Name)
}

func messageEndpoint[M, R any](action Action, kindName, name string) MessageEndpoint[M, R] {
	return MessageEndpoint[M, R]{
		endpoint{action: action, kindName: kindName, name: name, inType: reflect.TypeFor[M](), outType: reflect.TypeFor[R]()},
	}
}

// Bind sets the function that overwrites the fields of a message that a page must not choose. That is how a
// handler learns the member. It must give the same result when a call is resent, so it must not read a clock.
func (m MessageEndpoint[M, R]) Bind(bind func(a Access, message *M)) MessageEndpoint[M, R] {
	m.e.bind = func(a Access, message any) { bind(a, message.(*M)) }

	return m
}

// Filter sets the function that returns a member's view of a reply, or false to send null instead. The function gets
// its own copy, in this release's version.
func (m MessageEndpoint[M, R]) Filter(filter func(a Access, reply R) (R, bool)) MessageEndpoint[M, R] {
	m.e.filter = onCopy(filter)

	return m
}

// WithoutPresence keeps the watchers of a query from being attached. Only [Config].Authorize can then refuse them.
func (m MessageEndpoint[M, R]) WithoutPresence() MessageEndpoint[M, R] {
	m.e.absent = true

	return m
}

func (m MessageEndpoint[M, R]) definition() endpoint { return m.e }

func onCopy[T any](filter func(Access, T) (T, bool)) func(Access, any) (any, bool) {
	copier := wire.CopierOf(reflect.TypeFor[T]())

	return func(a Access, shared any) (any, bool) {
		own := *shared.(*T)
		if !copier.Plain {
			copier.Own(&own)
		}

		own, ok := filter(a, own)

		return &own, ok
	}
}

// resolve finds the endpoint among the kinds of a node.
func (e *endpoint) resolve(names kind.Names) error {
	e.kind = names[e.kindName]
	found := false

	if s := e.kind.Stream(e.name); s != nil {
		e.out, found = s.Event, e.action == Follow
	} else if e.kind != nil && e.kind.Lookup(e.name) != nil && e.action != Follow {
		e.handler = e.kind.Lookup(e.name)
		e.name, found = e.handler.CurrentName(), e.handler.Query == (e.action == Read)
		e.in, e.out = e.handler.Message, e.handler.Reply
	}

	if !found || !describes(e.in, e.inType) || !describes(e.out, e.outType) {
		return fmt.Errorf("%s.%s is not registered with these types; pass it to node.NewKind, and the kind to the node", e.kindName, e.name)
	}

	return nil
}

func describes(s *codec.Schema, t reflect.Type) bool {
	return s == nil || reflect.TypeOf(s.New()).Elem() == t
}

// names returns each "kind.name" of the endpoint. Open pages may still use former ones.
func (e *endpoint) names() (list []string) {
	own := []string{e.name}
	if e.handler != nil {
		own = append([]string{e.handler.Name}, e.handler.Renamed...)
	}

	for _, kindName := range slices.Concat([]string{e.kind.Name}, e.kind.Aliases) {
		for _, name := range own {
			list = append(list, kindName+"."+name)
		}
	}

	return list
}

// versions returns the version of the events, or those of the message and the reply.
func (e *endpoint) versions() string {
	if e.action == Follow {
		return fmt.Sprint(head(e.out))
	}

	return fmt.Sprint(head(e.in), ".", head(e.out))
}

func head(s *codec.Schema) uint32 {
	if s == nil {
		return 1
	}

	return uint32(s.Head())
}
