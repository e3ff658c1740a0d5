//go:build scenarios

package features_test

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"reflect"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/node"
	"github.com/segue-cluster/segue/node/live"
)

const (
	marker       = 7 // the value of the field in every reply and event
	nestedAmount = 3 // of nested calls and sent messages
	timerDelay   = 2 * time.Second
	auditQuery   = "audit"
	headerServed = "Release"
)

// A binding is a handle without its types.
type binding struct {
	call  func(ctx context.Context, key string, amount int64) (reply []byte, err error)
	send  func(t *node.Turn) error
	after func(t *node.Turn, timer string) error

	messageVersion, replyVersion uint32
}

// A program is the code of a release on one node. It is written as if it ran alone.
type program struct {
	*release

	node     atomic.Pointer[node.Node]
	built    []node.Kind
	bindings map[id]*binding
	expose   []live.Endpoint
}

func compile(r *release) *program {
	p := &program{release: r, bindings: map[id]*binding{}}
	for _, k := range r.kinds {
		p.built = append(p.built, p.newKind(k))
	}

	return p
}

// formerKind returns a kind as of its first version.
func (p *program) formerKind(k *kind) *kind {
	if p.previous == nil || p.previous.kind(k.name) == nil {
		return k
	}

	return p.previous.kind(k.name)
}

func (p *program) optionsOf(h *handler) (options []node.MessageOption) {
	if !h.query {
		options = append(options, node.Volatile("state.Book.Entries[].Release"))
	}

	if p.previous == nil || p.previous.handler(h.id) == nil {
		return options
	}

	former := p.previous.handler(h.id)
	options = append(options,
		node.MessageSteps(stepsOf(opsBetween(former.message, h.message))...), node.ReplySteps(stepsOf(opsBetween(former.reply, h.reply))...))

	if h.alias != "" {
		options = append(options, node.RenamedFrom(h.name))
	}

	if h.strict {
		options = append(options, node.MustUnderstand(string(h.message)))
	}

	if len(h.changed) > 0 {
		options = append(options, node.Changed("The edit is intended.", h.changed...))
	}

	return options
}

func register[S, M, R any](p *program, state *schema.Kind[S], h *handler, publish func(*node.Turn, *S) error) node.KindOption {
	handle := node.Declare[M, R](state, h.currentName(), p.optionsOf(h)...)

	p.expose = append(p.expose, live.Call(handle))
	p.bindings[h.id] = &binding{
		messageVersion: handle.Method().MessageVersion, replyVersion: handle.Method().ReplyVersion,
		call: func(ctx context.Context, key string, amount int64) ([]byte, error) {
			return encoded(handle.Call(ctx, p.node.Load(), key, valueOf[M](0, amount)))
		},
		send: func(t *node.Turn) error { return handle.Send(t, t.Key(), valueOf[M](0, nestedAmount)) },
		after: func(t *node.Turn, timer string) error {
			return handle.After(t, nil, timer, timerDelay, valueOf[M](0, 0))
		},
	}

	return handle.On(func(t *node.Turn, s *S, message M) (R, error) {
		err := p.write(t, h, reflect.ValueOf(s).Elem(), fieldOf(reflect.ValueOf(&message).Elem()))
		if err == nil && publish != nil {
			err = publish(t, s)
		}

		return valueOf[R](t.Now().UnixMilli(), marker), err
	})
}

func registerQuery[S, R any](p *program, state *schema.Kind[S], h *handler) node.KindOption {
	handle := node.DeclareQuery[struct{}, R](state, h.currentName(), p.optionsOf(h)...)

	p.expose = append(p.expose, live.Query(handle))
	p.bindings[h.id] = &binding{
		messageVersion: handle.Method().MessageVersion, replyVersion: handle.Method().ReplyVersion,
		call: func(ctx context.Context, key string, _ int64) ([]byte, error) {
			return encoded(handle.Call(ctx, p.node.Load(), key, struct{}{}))
		},
	}

	return handle.On(func(_ *node.Turn, s *S, _ struct{}) (R, error) {
		return valueOf[R](bookOf(reflect.ValueOf(s).Elem()).At, marker), nil
	})
}

func encoded[R any](reply R, err error) ([]byte, error) {
	if err != nil {
		return nil, err
	}

	return json.Marshal(reply)
}

// write causes a handler's effects, and enters the turn in the book. The amount is nil if the message has none.
func (p *program) write(t *node.Turn, h *handler, state reflect.Value, amount *int64) error {
	b := bookOf(state)

	for _, u := range h.effects {
		var err error

		switch target := p.bindings[u.target]; u.way { //nolint:exhaustive // a handler has no other ways
		case byCall:
			_, err = target.call(t.Context(), t.Key(), nestedAmount)
		case bySend:
			err = target.send(t)
		case byTimer:
			err = target.after(t, fmt.Sprint(u.target.name, "-", len(b.Entries)))
		}

		if err != nil {
			return fmt.Errorf("%v: %w", u, err)
		}
	}

	e := entry{Handler: h.name, Amount: 1, Release: p.version}
	if amount != nil {
		e.Amount = max(*amount, 1)
	}

	b.Entries, b.At = append(b.Entries, e), t.Now().UnixMilli()

	if turns := fieldOf(state); turns != nil {
		*turns++
	}

	return nil
}

// mount adds the page, which consists of the release's version, and all that it uses.
func (p *program) mount(n *node.Node, mux *http.ServeMux) {
	p.node.Store(n)

	mux.HandleFunc("GET /{$}", func(w http.ResponseWriter, _ *http.Request) { io.WriteString(w, p.version) })
	mux.Handle("/live/", live.MustNew(n, live.Config{
		Expose: p.expose, Authorize: func(*http.Request, live.Access) (string, error) { return "member", nil },
	}))

	for _, u := range p.offers {
		if u.way == byRoute {
			mux.HandleFunc("POST "+u.path+"/{key}", func(w http.ResponseWriter, r *http.Request) { p.serve(u, w, r) })
		}
	}
}

func (p *program) serve(route use, w http.ResponseWriter, r *http.Request) {
	amount, _ := strconv.ParseInt(r.FormValue("amount"), 10, 64)

	var reply []byte

	for _, target := range route.targets() {
		var err error

		reply, err = p.bindings[target].call(r.Context(), r.PathValue("key"), amount)
		if err != nil {
			http.Error(w, err.Error(), http.StatusServiceUnavailable)

			return
		}
	}

	w.Header().Set(headerServed, p.version)
	w.Write(reply)
}

// targets returns the handlers that a route calls, in order.
func (u use) targets() []id {
	if u.also == (id{}) {
		return []id{u.target}
	}

	return []id{u.also, u.target}
}
