package presence

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"reflect"
	"sync"
	"time"
	"unicode/utf8"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/internal/text/wiretext"
	"github.com/segue-cluster/segue/node/internal/calls/router"
	"github.com/segue-cluster/segue/node/internal/core/codec"
	"github.com/segue-cluster/segue/node/internal/core/kind"
	"github.com/segue-cluster/segue/node/internal/core/lifecycle"
)

const (
	maxRenewal = 512 // members in one message
	// A renewal waits in the same mailbox as the tick that it must precede, so it has to outlast any backlog.
	renewalTimeout = 100 * time.Second
	retryPause     = time.Second
)

// Service periodically tells processes which members (named clients) are still attached to them through this node.
type Service struct {
	Names  kind.Names
	Router *router.Router
	Log    *slog.Logger

	mu     sync.Mutex // guards the field below, and the members of its groups
	groups map[Target]*group
}

// A Target is the canonical address of a process, and how members attach to it.
type Target struct {
	Addr   segue.Address
	Public bool // through the gateway
}

// handler encodes renewals, also on a node that lacks the kind.
var handler = sync.OnceValue(func() *kind.Handler {
	return &kind.Handler{
		Name: RenewMessage, ReplyType: reflect.TypeFor[Renewed](),
		Message: codec.NewSchema(schema.MustDefine[Renewal](RenewMessage, 1)),
		Reply:   codec.NewSchema(schema.MustDefine[Renewed](RenewMessage+".reply", 1)),
	}
})

// CheckMember refuses an invalid name.
func CheckMember(member string) error {
	if member == "" || len(member) > MaxMemberBytes || !utf8.ValidString(member) {
		return fmt.Errorf("member %.40q: want 1 to %d bytes of UTF-8: %w", member, MaxMemberBytes, segue.ErrBadRequest)
	}

	return nil
}

// Check refuses an invalid member, and a kind that this release defines without presence.
func (s *Service) Check(to Target, member string) error {
	if err := CheckMember(member); err != nil {
		return err
	}

	k := s.Names[to.Addr.Kind]
	if k != nil && (k.Handlers[RenewMessage] == nil || (to.Public && k.InternalPresence)) {
		return Unavailable(k.Name)
	}

	return nil
}

// Unavailable returns the error for a kind whose presence is undefined or hidden.
func Unavailable(kindName string) error {
	return fmt.Errorf("kind %s does not declare node.Presence, or it is internal: %w", kindName, segue.ErrBadRequest)
}

// Refused reports whether a renewal failed because the presence handler returned an error or panicked.
func Refused(err error) bool {
	// A process that an earlier turn has poisoned gives the same code, with a text that begins with its address.
	panicked := errors.Is(err, segue.ErrPoisoned) && wiretext.IsHandlerCrash(err.Error(), RenewMessage)

	return panicked || errors.Is(err, segue.ErrHandler)
}

// A JoinError is the error of a presence handler that a member's join has run. It hides the conditions of Segue, because with a
// temporary one the renewal would be sent again whole, and one member would keep the others from joining.
type JoinError struct{ Err error }

// Error returns the text of the handler's error.
func (r JoinError) Error() string { return r.Err.Error() }

// Is reports whether the handler's error matches a target that is not a condition of Segue.
func (r JoinError) Is(target error) bool {
	_, condition := errors.AsType[*segue.ConditionError](target)

	return !condition && errors.Is(r.Err, target)
}

// As finds target in the handler's error.
func (r JoinError) As(target any) bool { return errors.As(r.Err, target) }

// renew sends one renewal, and returns the time until the next.
func (s *Service) renew(ctx context.Context, to Target, members []*member) (time.Duration, error) {
	ctx, cancel := context.WithTimeout(ctx, renewalTimeout)
	defer cancel()

	// Cancel the request if the process changes its owner, so that an unresponsive owner does not delay the renewal at the next one.
	go func(owner segue.NodeID) {
		defer cancel()

		for s.Router.RemoteOwner(to.Addr) == owner {
			select {
			case <-time.After(Interval(MinGrace)):
			case <-s.Router.Lifecycle.Stopped:
				return
			case <-ctx.Done():
				return
			}
		}
	}(s.Router.RemoteOwner(to.Addr))

	renewal := Renewal{Public: to.Public}
	for _, m := range members {
		renewal.Members = append(renewal.Members, m.name)
	}

	h, q := handler(), s.Router.Acquire()
	defer s.Router.Release(q)

	err := q.Encode(to.Addr, h, renewal, h.ReplyType)
	if err == nil {
		err = s.Router.Call(ctx, q)
	}

	if err != nil {
		return 0, err
	}

	reply, err := router.DecodeReply[Renewed](to.Addr, h, &q.Outcome.Reply.Body)

	return reply.Interval, err
}

// A Lease keeps a member present for one connection.
type Lease struct {
	group   *group
	member  *member
	refused func(error)
}

// Hold renews a member from now until ctx ends or the node stops. It does not block. The function refused, which may
// be nil and must not block, is called whenever the process refuses the member.
func (s *Service) Hold(ctx context.Context, to Target, name string, refused func(error)) *Lease {
	s.mu.Lock()
	defer s.mu.Unlock()

	g := s.groupOf(to)

	m := g.members[name]
	if m == nil {
		m = &member{name: name, leases: map[*Lease]struct{}{}}
		g.members[name] = m
		g.schedule(m, time.Now())
	}

	l := &Lease{group: g, member: m, refused: refused}
	m.leases[l] = struct{}{}

	context.AfterFunc(ctx, l.release)

	return l
}

func (s *Service) groupOf(to Target) *group {
	if g := s.groups[to]; g != nil {
		return g
	}

	if s.groups == nil {
		s.groups = map[Target]*group{}
	}

	g := &group{
		svc: s, to: to, members: map[string]*member{}, interval: retryPause,
		joins: make(chan struct{}, 1), renewals: make(chan struct{}, 1), empty: make(chan struct{}),
	}
	s.groups[to] = g
	ctx := context.Background() //nolint:forbidigo // the group must outlive its first member's context

	go g.repeat(ctx, g.joins, g.join)
	go g.repeat(ctx, g.renewals, g.renew)

	return g
}

// Confirm returns the outcome of a renewal that begins after this call. The caller must end ctx when the lease's context ends.
func (l *Lease) Confirm(ctx context.Context) error {
	s, outcome := l.group.svc, make(chan error, 1)

	s.mu.Lock()
	l.member.waiters = append(l.member.waiters, outcome)
	l.group.schedule(l.member, time.Now())
	s.mu.Unlock()

	select {
	case err := <-outcome:
		return err
	case <-s.Router.Lifecycle.Stopped:
		return lifecycle.ErrStopped
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

func (l *Lease) release() {
	l.group.svc.mu.Lock()
	defer l.group.svc.mu.Unlock()

	delete(l.member.leases, l)

	if len(l.member.leases) == 0 {
		l.group.remove(l.member)
	}
}
