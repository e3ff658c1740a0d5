package live

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/internal/base/membudget"
	"github.com/segue-cluster/segue/internal/wire/wirejson"
	"github.com/segue-cluster/segue/node/internal/calls/gateway"
	"github.com/segue-cluster/segue/node/internal/calls/presence"
	"github.com/segue-cluster/segue/node/internal/calls/router"
	"github.com/segue-cluster/segue/node/internal/core/codec"
)

const authorizeTimeout = 10 * time.Second

// A grant is an access that the service has allowed. Nothing reaches a process without one.
type grant struct {
	*endpoint

	access         Access
	addr           segue.Address
	messageVersion schema.Version // in which the page sends its message
	version        schema.Version // in which the page wants replies or events
	quoted         bool
}

// grant looks up an endpoint with one of the given actions, and has [Config].Authorize check the access.
func (s *socket) grant(ctx context.Context, f *frame, name string, version uint32, actions ...Action) (*grant, error) {
	e := s.h.endpoints[f.Kind+"."+name]
	if e == nil {
		return nil, unsupported(fmt.Errorf("%.130q is not listed in live.Config.Expose: %w", f.Kind+"."+name, segue.ErrUnknownMessage))
	}

	if !slices.Contains(actions, e.action) {
		return nil, invalid(fmt.Errorf("%s.%s allows the action %s, want one of %v: %w",
			f.Kind, name, e.action, actions, segue.ErrBadRequest))
	}

	g := &grant{
		endpoint: e, quoted: f.Quoted, addr: segue.Address{Kind: e.kind.Name, Key: f.Key},
		access: Access{Action: e.action, Kind: e.kindName, Name: e.name, Key: f.Key},
	}

	err := g.addr.Validate()
	if err != nil {
		return nil, invalid(codec.BadRequest(err))
	}

	g.version, err = e.out.Resolve(version)
	if err != nil {
		return nil, unsupported(fmt.Errorf("%s.%s: %w", f.Kind, name, err))
	}

	g.messageVersion, err = e.in.Resolve(f.MessageVersion)
	if err != nil {
		return nil, unsupported(fmt.Errorf("message %q: %w", name, err))
	}

	g.access.Member, err = s.authorize(ctx, g.access)

	return g, err
}

func (s *socket) authorize(ctx context.Context, a Access) (member string, err error) {
	ctx, cancel := context.WithTimeout(ctx, authorizeTimeout)
	defer cancel()

	a.Member = ""

	member, err = s.h.cfg.Authorize(s.request.WithContext(ctx), a)
	if err != nil && redact(err).Retry {
		return "", &pageError{Code: segue.ErrRetry.Code(), Message: "access cannot be checked now", Retry: true}
	}

	err = cmp.Or(err, presence.CheckMember(member))
	if err != nil {
		s.h.log.DebugContext(ctx, "refused a page", "kind", a.Kind, "key", a.Key, "name", a.Name, "err", err)

		return "", errForbidden
	}

	return member, nil
}

// fill decodes the page's message, lets the service bind it, and encodes it into a request.
func (g *grant) fill(q *router.Request, f *frame, pool *membudget.Pool) error {
	memory := membudget.Claim{Pool: pool}
	defer memory.Release()

	if err := gateway.Reserve(&memory, g.handler, f.Message); err != nil {
		return err
	}

	var message any

	if g.in != nil {
		var err error

		message, err = g.in.DecodeInput(f.Message, g.messageVersion)
		if err != nil {
			return invalid(fmt.Errorf("message %q: %w", f.Name, codec.BadRequest(err)))
		}

		if g.bind != nil {
			g.bind(g.access, message)
		}
	}

	err := q.Encode(g.addr, g.handler, message, g.handler.ReplyType)
	if g.filter == nil { // a filter may need fields that the page's version lacks
		q.Want = uint32(g.version)
	}

	return err
}

// reply returns the member's view of a reply as JSON, or nil if it is empty or withheld.
func (g *grant) reply(body *handoff.Body) ([]byte, error) {
	value, err := codec.DecodeBody(g.out, body)
	if err != nil || value == nil {
		return nil, err
	}

	if g.filter == nil {
		return g.encode(value)
	}

	value, ok := g.filter(g.access, value)
	if !ok {
		return nil, nil
	}

	return g.encode(value)
}

func (g *grant) encode(value any) ([]byte, error) {
	if g.quoted {
		value = wirejson.Quoted{Value: value}
	}

	return g.out.EncodeJSONAs(value, g.version)
}
