package presence

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"maps"
	"reflect"
	"slices"
	"sync"
	"time"
	"unicode/utf8"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/node/internal/codec"
	"github.com/segue-cluster/segue/node/internal/kind"
	"github.com/segue-cluster/segue/node/internal/router"
	"github.com/segue-cluster/segue/node/internal/wake"
)

const (
	maxRenewal = 512             // members in one message
	minTimeout = 2 * time.Second // minimum timeout of a renewal
	retryPause = time.Second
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

// A group has the members of one target.
type group struct {
	members map[string]int // number of connections by member
	fresh   map[string]int // members that have not been sent yet
	wake    chan struct{}
}

// handler encodes renewals, also on a node that lacks the kind.
var handler = sync.OnceValue(func() *kind.Handler {
	return &kind.Handler{
		Name: RenewMessage, ReplyType: reflect.TypeFor[Renewed](),
		Message: codec.NewSchema(schema.MustDefine[Renewal](RenewMessage, 1)),
		Reply:   codec.NewSchema(schema.MustDefine[Renewed](RenewMessage+".reply", 1)),
	}
})

// Check refuses an invalid member, and a kind that this release defines without presence.
func (s *Service) Check(to Target, member string) error {
	if member == "" || len(member) > MaxMemberBytes || !utf8.ValidString(member) {
		return fmt.Errorf("member %.40q: want 1 to %d bytes of UTF-8: %w", member, MaxMemberBytes, segue.ErrBadRequest)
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

// renew sends one renewal, and returns the time until the next.
func (s *Service) renew(ctx context.Context, to Target, members []string) (time.Duration, error) {
	h, q := handler(), s.Router.Acquire()
	defer s.Router.Release(q)

	err := q.Encode(to.Addr, h, Renewal{Members: members, Public: to.Public}, h.ReplyType)
	if err == nil {
		err = s.Router.Call(ctx, q)
	}

	if err != nil {
		return 0, err
	}

	reply, err := router.DecodeReply[Renewed](to.Addr, h, &q.Outcome.Reply.Body)

	return reply.Interval, err
}

// Hold renews a member from now until ctx ends or the node stops. It does not block.
func (s *Service) Hold(ctx context.Context, to Target, member string) {
	s.mu.Lock()
	defer s.mu.Unlock()

	if s.groups == nil {
		s.groups = map[Target]*group{}
	}

	g := s.groups[to]
	if g == nil {
		g = &group{members: map[string]int{}, fresh: map[string]int{}, wake: make(chan struct{}, 1)}
		s.groups[to] = g

		go s.run(context.Background(), to, g) //nolint:forbidigo,gosec // the group must outlive its first member's context
	}

	g.members[member]++
	if g.members[member] == 1 {
		g.fresh[member]++
		wake.Signal(g.wake)
	}

	context.AfterFunc(ctx, func() { s.release(g, member) })
}

func (s *Service) release(g *group, member string) {
	s.mu.Lock()
	defer s.mu.Unlock()

	g.members[member]--
	if g.members[member] == 0 {
		delete(g.members, member)
		wake.Signal(g.wake)
	}
}

// run sends new members at once and all members at each interval, until none is left.
func (s *Service) run(ctx context.Context, to Target, g *group) {
	var due time.Time

	interval := retryPause // until the owner has answered

	for {
		began := time.Now()
		all := !began.Before(due)

		members, open := s.take(to, g, all)
		if !open {
			return
		}

		// The timeout is short enough to retry at a new owner before the members expire.
		announced, ok := s.renewAll(ctx, to, members, max(2*interval, minTimeout))
		interval = cmp.Or(announced, interval)

		next := began.Add(interval)
		if !ok {
			next = began.Add(min(interval, retryPause))
		}

		if all || next.Before(due) {
			due = next
		}

		select {
		case <-g.wake:
		case <-time.After(time.Until(due)):
		case <-s.Router.Lifecycle.Stopped:
			return
		}
	}
}

// take returns the members to send. It removes an empty group, and then reports false.
func (s *Service) take(to Target, g *group, all bool) ([]string, bool) {
	s.mu.Lock()
	defer s.mu.Unlock()

	if len(g.members)+len(g.fresh) == 0 {
		delete(s.groups, to)

		return nil, false
	}

	if all {
		maps.Copy(g.fresh, g.members)
	}

	members := slices.Collect(maps.Keys(g.fresh))
	g.fresh = map[string]int{}

	return members, true
}

// renewAll returns the owner's interval, 0 if it is unknown, and whether all renewals succeeded.
func (s *Service) renewAll(ctx context.Context, to Target, members []string, timeout time.Duration) (interval time.Duration, ok bool) {
	slices.Sort(members)

	ok = true

	for part := range slices.Chunk(members, maxRenewal) {
		limited, cancel := context.WithTimeout(ctx, timeout)
		announced, err := s.renew(limited, to, part)

		cancel()

		if err != nil {
			s.Log.DebugContext(ctx, "failed to renew attached members", "process", to.Addr.String(), "err", err)

			ok = false
		}

		interval = cmp.Or(announced, interval)
	}

	return interval, ok
}
