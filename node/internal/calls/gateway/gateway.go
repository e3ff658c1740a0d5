package gateway

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"reflect"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/internal/base/membudget"
	"github.com/segue-cluster/segue/internal/httpapi"
	"github.com/segue-cluster/segue/internal/wire/wirejson"
	"github.com/segue-cluster/segue/node/internal/calls/follow"
	"github.com/segue-cluster/segue/node/internal/calls/jsoncall"
	"github.com/segue-cluster/segue/node/internal/calls/presence"
	"github.com/segue-cluster/segue/node/internal/calls/router"
	"github.com/segue-cluster/segue/node/internal/calls/watch"
	"github.com/segue-cluster/segue/node/internal/core/kind"
	"github.com/segue-cluster/segue/node/internal/core/peer"
)

// Gateway turns JSON requests into calls, watches and followers.
type Gateway struct {
	Names    kind.Names
	Peers    *peer.Client
	Router   *router.Router
	Watches  *watch.Service
	Feeds    *follow.Service
	Presence *presence.Service
	Memory   *membudget.Pool
	Observe  func(error) // counts the outcome of a call

	AdmitFollower  func() error
	CountFollowers func(via string) func(delta float64)
}

var _ httpapi.Caller = (*Gateway)(nil)

// Call implements [httpapi.Caller]. JSON carries no schema version, so this node decodes the body in the version
// that the client names, or else in this release's newest. Between nodes, the call then travels in the same binary
// encoding as a call from Go code.
func (g *Gateway) Call(
	ctx context.Context, to segue.Address, message string, body []byte, requestID string, form httpapi.Form,
) (httpapi.Result, error) {
	var h *kind.Handler

	to, k := g.Names.Canonical(to)
	if k != nil {
		h = k.Lookup(message)
	}

	q := g.Router.Acquire()
	q.Addr, q.Memory = to, membudget.Of(ctx)

	err := g.fill(q, h, message, body, form)
	if err == nil {
		q.Identify(requestID)
		err = g.Router.Call(ctx, q)
	} else {
		g.Observe(err)
	}

	o, query := q.Outcome, q.ReadOnly
	g.Router.Release(q)

	if err != nil {
		if form.Quoted && k != nil {
			QuoteData(k.Errors, err)
		}

		return httpapi.Result{}, err
	}

	r := httpapi.Result{Owner: g.Peers.NameOf(o.Owner), Token: o.Token}
	r.Body, err = jsoncall.Reply(h, &o.Reply.Body, form)
	if err != nil {
		err = router.ReplyFailed(query, fmt.Errorf("reply of %s: %w", to, err))
	}

	return r, err
}

// RemoteOwner implements [httpapi.Options].RemoteOwner.
func (g *Gateway) RemoteOwner(of segue.Address) segue.NodeID {
	of, _ = g.Names.Canonical(of)

	return g.Router.RemoteOwner(of)
}

// smallBody is the size up to which a message is decoded without an estimate of its memory, in bytes.
const smallBody = 1 << 10

// fill builds a request from a JSON body. For a large body it first reserves the memory that decoding needs, and
// fails if the node lacks it.
func (g *Gateway) fill(q *router.Request, h *kind.Handler, message string, body []byte, form httpapi.Form) error {
	memory := membudget.Claim{Pool: g.Memory}
	defer memory.Release()

	if err := Reserve(&memory, h, body); err != nil {
		return fmt.Errorf("message %q: %w", message, err)
	}

	return jsoncall.Fill(q, h, message, body, form)
}

// Reserve claims the memory for decoding a JSON message. The handler may be nil.
func Reserve(memory *membudget.Claim, h *kind.Handler, body []byte) error {
	if len(body) <= smallBody || h == nil || h.Message == nil || !memory.Limited() {
		return nil
	}

	return memory.Take(wirejson.Footprint(body, reflect.TypeOf(h.Message.New())))
}

// Watch implements [httpapi.Caller].
func (g *Gateway) Watch(
	ctx context.Context, to segue.Address, message string, body []byte, form httpapi.Form,
) (iter.Seq2[[]byte, error], error) {
	to, k := g.Names.Canonical(to)
	if k == nil {
		return nil, kind.Unknown(g.Names, to.Kind)
	}

	h, err := k.HandlerNamed(message)
	if err != nil {
		return nil, err
	}

	w, err := g.Watches.Subscribe(to, h)
	if err == nil {
		err = g.fill(w.Request, h, message, body, form)
	}

	if err != nil {
		return nil, err
	}

	return watch.UntilCutOff(watch.JSONResults(ctx, w, form.Quoted, func(b *handoff.Body) ([]byte, error) {
		return jsoncall.Reply(h, b, form)
	})), nil
}

// QuoteData turns the 64-bit and big integers in the JSON data of an application error into strings, for clients
// that would round them.
func QuoteData(decls segue.ErrorDecls, err error) {
	e, ok := errors.AsType[*segue.ApplicationError](err)
	if !ok {
		return
	}

	for _, d := range decls {
		if code, _, typ := d.Describe(); code == e.Code && typ != nil {
			if data, err := wirejson.QuoteIntegers(e.Data, typ); err == nil { // data from another release may not match typ
				e.Data = data
			}
		}
	}
}
