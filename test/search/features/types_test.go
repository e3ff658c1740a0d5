//go:build scenarios

package features_test

import (
	"reflect"

	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/node"
	"github.com/segue-cluster/segue/node/live"
)

// The Go types of the shapes. At is the time of the process's last write.
type (
	plainValue   struct{ At int64 }
	richValue    struct{ At, Amount int64 }
	renamedValue struct{ At, Quantity int64 }

	plainState struct{ Book book }
	richState  struct {
		Book   book
		Amount int64
	}
	renamedState struct {
		Book     book
		Quantity int64
	}
	streamState[E any] struct {
		Book book
		Feed node.EventLog[E]
	}
)

// fieldOf returns the field that edits add, remove and rename, or nil.
func fieldOf(v reflect.Value) *int64 {
	for _, name := range []shape{rich, renamed} {
		if f := v.FieldByName(string(name)); f.IsValid() {
			return f.Addr().Interface().(*int64)
		}
	}

	return nil
}

// valueOf returns a message, reply or event with those of the values that its type has.
func valueOf[T any](at, amount int64) (value T) {
	v := reflect.ValueOf(&value).Elem()
	if v.NumField() > 0 {
		v.Field(0).SetInt(at)
	}

	if f := fieldOf(v); f != nil {
		*f = amount
	}

	return value
}

// opsBetween returns what "segue state freeze --write" generates. A type that was empty gets no step.
func opsBetween(from, to shape) []schema.Op {
	switch {
	case from == to, from == empty, to == empty:
		return nil
	case from == plain:
		return []schema.Op{schema.Add(string(to), int64(0))}
	case to == plain:
		return []schema.Op{schema.Drop(string(from), int64(0))}
	}

	return []schema.Op{schema.Rename(string(from), string(to))}
}

func stepsOf(ops []schema.Op) []schema.Part {
	if len(ops) == 0 {
		return nil
	}

	return []schema.Part{schema.Lens(1, "Follow the edit.", ops...)}
}

func stateOps(from, to *kind) []schema.Op {
	switch {
	case from.event == to.event:
		return opsBetween(from.field, to.field)
	case from.event == empty:
		return []schema.Op{schema.Add("Feed", node.EventLog[plainValue]{})}
	case to.event != empty:
		return []schema.Op{node.EachEvent("Feed", opsBetween(from.event, to.event)...)}
	case from.event == plain:
		return []schema.Op{schema.Drop("Feed", node.EventLog[plainValue]{})}
	}

	return []schema.Op{schema.Drop("Feed", node.EventLog[richValue]{})}
}

// newKind selects the Go type of a state. The functions below select those of its messages and replies.
func (p *program) newKind(k *kind) node.Kind {
	switch {
	case k.event == plain:
		return newStreamKind[plainValue](p, k)
	case k.event == rich:
		return newStreamKind[richValue](p, k)
	case k.event == renamed:
		return newStreamKind[renamedValue](p, k)
	case k.field == rich:
		return newKind(p, define[richState](p, k), nil)
	case k.field == renamed:
		return newKind(p, define[renamedState](p, k), nil)
	}

	return newKind(p, define[plainState](p, k), nil)
}

func define[S any](p *program, k *kind) *schema.Kind[S] {
	steps := stepsOf(stateOps(p.formerKind(k), k))

	return schema.MustDefine[S](k.name, schema.Version(1+len(steps)), steps...)
}

func newStreamKind[E any](p *program, k *kind) node.Kind {
	state := define[streamState[E]](p, k)
	feed := node.DeclareStream[E](state, cartFeed.name, node.MessageSteps(stepsOf(opsBetween(p.formerKind(k).event, k.event))...))

	p.expose = append(p.expose, live.Stream(feed))
	p.bindings[cartFeed] = &binding{replyVersion: feed.Client().Version}

	publish := func(t *node.Turn, s *streamState[E]) error { return feed.Append(t, s, valueOf[E](s.Book.At, marker)) }

	return newKind(p, state, publish, feed.In(func(s *streamState[E]) *node.EventLog[E] { return &s.Feed }, node.Retention{Count: 8}))
}

func newKind[S any](p *program, state *schema.Kind[S], publish func(*node.Turn, *S) error, options ...node.KindOption) node.Kind {
	options = append(options, node.Query(auditQuery, func(_ *node.Turn, s *S, _ struct{}) (extract, error) {
		return extractOf(reflect.ValueOf(s).Elem()), nil
	}, node.Volatile("reply.Turns")))

	if p.pure {
		options = append(options, node.Pure())
	}

	for _, h := range p.handlers {
		if h.kind == state.Name() {
			options = append(options, map[shape]registrar[S]{
				empty: withReply[S, struct{}], plain: withReply[S, plainValue], rich: withReply[S, richValue], renamed: withReply[S, renamedValue],
			}[h.reply](p, state, h, publish))
		}
	}

	return node.NewKind(state, options...)
}

// A registrar declares a handler. The function appends the event of a write, and may be nil.
type registrar[S any] func(*program, *schema.Kind[S], *handler, func(*node.Turn, *S) error) node.KindOption

func withReply[S, R any](p *program, state *schema.Kind[S], h *handler, publish func(*node.Turn, *S) error) node.KindOption {
	if h.query {
		return registerQuery[S, R](p, state, h)
	}

	return map[shape]registrar[S]{
		empty: register[S, struct{}, R], plain: register[S, plainValue, R], rich: register[S, richValue, R], renamed: register[S, renamedValue, R],
	}[h.message](p, state, h, publish)
}
