package presence

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/segue-cluster/segue/node/internal/core/wake"
)

// maxSingles limits the concurrent renewals that look for the refused members of a batch.
const maxSingles = 32

// A group holds the members that this node keeps present in one [Target]. One loop sends the joins and another the renewals,
// so that a failing join cannot make the joined members expire. The lock of the [Service] guards a group and its members.
type group struct {
	svc      *Service
	to       Target
	members  map[string]*member
	interval time.Duration // between renewals
	joins    chan struct{} // wakes the loop of joins
	renewals chan struct{} // wakes the loop of renewals
	empty    chan struct{} // closed when the group is removed
}

type member struct {
	name    string
	leases  map[*Lease]struct{}
	joined  bool           // the process has accepted it, and not refused it since
	due     time.Time      // when to send the member's next join; zero if none is needed
	waiters []chan<- error // callers of [Lease.Confirm] that wait for the outcome of the next join
}

// repeat runs step again at the time that it returns, or when woken, until the group is empty or the node stops.
func (g *group) repeat(ctx context.Context, woken <-chan struct{}, step func(context.Context) time.Time) {
	for {
		select {
		case <-time.After(time.Until(step(ctx))):
		case <-woken:
		case <-g.empty:
			return
		case <-g.svc.Router.Lifecycle.Stopped:
			return
		}
	}
}

// join sends the members that are due.
func (g *group) join(ctx context.Context) time.Time {
	var due []*member

	now := time.Now()
	next := now.Add(time.Hour)
	waiters := map[*member][]chan<- error{}

	g.svc.mu.Lock()

	for _, m := range g.members {
		switch {
		case m.due.IsZero():
		case !m.due.After(now):
			due = append(due, m)
			waiters[m] = m.waiters
			m.due, m.waiters = time.Time{}, nil
		case m.due.Before(next):
			next = m.due
		}
	}

	g.svc.mu.Unlock()
	g.sendAll(ctx, due, waiters)

	return next
}

// renew sends the members that have joined.
func (g *group) renew(ctx context.Context) time.Time {
	var joined []*member

	g.svc.mu.Lock()

	for _, m := range g.members {
		if m.joined {
			joined = append(joined, m)
		}
	}

	next := time.Now().Add(g.interval)

	g.svc.mu.Unlock()
	g.sendAll(ctx, joined, nil)

	return next
}

// sendAll sends the members in concurrent batches, so that a backlog in the process's mailbox delays them only once.
func (g *group) sendAll(ctx context.Context, members []*member, waiters map[*member][]chan<- error) {
	slices.SortFunc(members, func(a, b *member) int { return cmp.Compare(a.name, b.name) })

	var batches sync.WaitGroup
	for batch := range slices.Chunk(members, maxRenewal) {
		batches.Go(func() { g.send(ctx, batch, waiters) })
	}

	batches.Wait()
}

// send sends one renewal. If the presence handler fails, it sends each member alone to learn which are refused.
func (g *group) send(ctx context.Context, batch []*member, waiters map[*member][]chan<- error) {
	began := time.Now()

	interval, err := g.svc.renew(ctx, g.to, batch)
	if Refused(err) && len(batch) > 1 {
		var singles errgroup.Group

		singles.SetLimit(maxSingles)

		for single := range slices.Chunk(batch, 1) {
			singles.Go(func() error {
				g.send(ctx, single, waiters)

				return nil
			})
		}

		_ = singles.Wait() // none returns an error

		return
	}

	if err != nil {
		g.svc.Log.DebugContext(ctx, "failed to renew attached members", "process", g.to.Addr.String(), "err", err)
	}

	g.svc.mu.Lock()
	defer g.svc.mu.Unlock()

	if interval > 0 && interval < g.interval {
		wake.Signal(g.renewals)
	}

	g.interval = cmp.Or(interval, g.interval)

	for _, m := range batch {
		g.settle(m, began, err)

		for _, waiter := range waiters[m] {
			waiter <- err
		}
	}
}

// settle records the outcome of a member's renewal.
func (g *group) settle(m *member, began time.Time, err error) {
	switch {
	case len(m.leases) == 0:
		g.remove(m)
	case err == nil:
		m.joined = true
	case Refused(err):
		m.joined = false
		g.schedule(m, began.Add(g.interval))

		for l := range m.leases {
			if l.refused != nil {
				l.refused(err)
			}
		}
	default:
		g.schedule(m, began.Add(min(g.interval, retryPause)))
	}
}

// schedule has a member join at the given time, or earlier.
func (g *group) schedule(m *member, at time.Time) {
	if m.due.IsZero() || at.Before(m.due) {
		m.due = at

		wake.Signal(g.joins)
	}
}

// remove drops a member without leases, and the group with its last member. A member whose join is due stays until
// that has been sent, so that even the shortest connection counts.
func (g *group) remove(m *member) {
	if g.members[m.name] != m || (!m.due.IsZero() && !m.due.After(time.Now())) {
		return
	}

	delete(g.members, m.name)

	if len(g.members) == 0 {
		delete(g.svc.groups, g.to)
		close(g.empty)
	}
}
