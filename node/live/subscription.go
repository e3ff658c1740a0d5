package live

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"hash/maphash"
	"sync/atomic"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/httpapi/apiwire"
	"github.com/segue-cluster/segue/node/internal/calls/presence"
	"github.com/segue-cluster/segue/node/internal/calls/router"
	"github.com/segue-cluster/segue/node/internal/calls/watch"
	"github.com/segue-cluster/segue/node/internal/core/paired"
	"github.com/segue-cluster/segue/node/internal/release/routestats"
)

// A subscription is a stream or a watched query of a socket.
type subscription struct {
	socket *socket
	id     uint32
	end    context.CancelCauseFunc // the page is told the cause
	grants []*grant
	lease  *presence.Lease // nil if it is not attached

	request *frame
	counted atomic.Bool // the gates have its first result

	admitted   bool
	membership uint64 // the membership at the last call of admit
}

func (s *socket) subscribe(ctx context.Context, f *frame) error {
	s.mu.Lock()
	defer s.mu.Unlock()

	switch {
	case s.subscriptions[f.ID] != nil:
		return invalid(fmt.Errorf("id %d is in use: %w", f.ID, segue.ErrBadRequest))
	case len(s.subscriptions) >= s.h.cfg.MaxSubscriptions:
		text := fmt.Sprintf("the limit is %d subscriptions; close one, or raise live.Config.MaxSubscriptions", len(s.subscriptions))

		return &pageError{Code: segue.ErrBusy.Code(), Message: text, Retry: true}
	}

	if err := s.h.node.AdmitFollower(); err != nil {
		return err
	}

	open, end := context.WithCancelCause(ctx)
	sub := &subscription{socket: s, id: f.ID, end: end, request: f}
	s.subscriptions[f.ID] = end

	run := sub.follow
	if f.Op == opWatch {
		run = sub.watch
	}

	s.h.countFollowers(1)

	go func() {
		err := isolate(func() error { return run(open, f) })
		end(cmp.Or[error](err, segue.ErrRetry))
		sub.finish(ctx, context.Cause(open))
	}()

	return nil
}

func (s *socket) unsubscribe(id uint32) {
	s.mu.Lock()
	defer s.mu.Unlock()

	if end := s.subscriptions[id]; end != nil {
		end(nil)
	}
}

func (sub *subscription) finish(ctx context.Context, cause error) {
	s := sub.socket
	s.h.countFollowers(-1)

	if !errors.Is(cause, context.Canceled) {
		s.count(sub.request, routestats.Run{}, cause)
		s.report(ctx, sub.id, eventEnd, cause)
	}

	s.mu.Lock()
	defer s.mu.Unlock()

	delete(s.subscriptions, sub.id)
}

// reauthorize fails unless the service still allows the subscription, for the same member.
func (sub *subscription) reauthorize(ctx context.Context) error {
	for _, g := range sub.grants {
		member, err := sub.socket.authorize(ctx, g.access)
		if err != nil && !errors.Is(err, errForbidden) {
			return err
		}

		if member != g.access.Member {
			return errForbidden
		}
	}

	return nil
}

// begin attaches the member and calls reauthorize periodically, until ctx ends. It tells the page that the subscription
// is accepted, because a stream may have nothing to send.
func (sub *subscription) begin(ctx context.Context, g *grant) {
	sub.attach(ctx, g)
	time.AfterFunc(quietSuccess, func() { sub.started(ctx, paired.Succeeded, nil) })

	every(ctx, sub.socket.h.cfg.Recheck, func() {
		if err := isolate(func() error { return sub.reauthorize(ctx) }); err != nil {
			sub.end(err)
		}
	})

	sub.socket.send(ctx, sub.id)
}

// deliver sends events or a temporary error, and reports whether the subscription continues.
func (sub *subscription) deliver(ctx context.Context, events [][]byte, err error) bool {
	sub.started(ctx, paired.Succeeded, err)

	if err == nil {
		return sub.socket.send(ctx, sub.id, events...)
	}

	if errors.Is(err, router.ErrPoisonRequest) {
		sub.end(err)
	}

	return sub.socket.report(ctx, sub.id, apiwire.EventProblem, err)
}

func (sub *subscription) watch(ctx context.Context, f *frame) error {
	g, err := sub.socket.grant(ctx, f, f.Name, f.ReplyVersion, Read)
	if err != nil {
		return err
	}

	w, err := sub.socket.h.node.Watches.Subscribe(g.addr, g.handler)
	if err != nil {
		return err
	}

	if err := g.fill(w.Request, f, sub.socket.h.node.Memory); err != nil {
		return err
	}

	sub.grants = []*grant{g}
	sub.begin(ctx, g)

	answers := watch.PrivateResults(ctx, w, g.reply)
	if g.filter == nil {
		answers = watch.JSONResults(ctx, w, g.quoted, g.reply)
	}

	// A hash stands for the last answer, which would take memory for each page.
	seed, last := maphash.MakeSeed(), uint64(0)

	for answer, err := range answers {
		switch hash := maphash.Bytes(seed, answer); {
		case err != nil:
			last = 0
		case hash == last: // only what the filter hides has changed
			continue
		default:
			last = hash
		}

		if err == nil || redact(err).Ran { // the query's error may reveal the state too
			sub.admitWatcher(ctx, g.addr)
		}

		if answer == nil {
			sub.started(ctx, paired.Empty, err)
		}

		if !sub.deliver(ctx, answerOf(answer), err) {
			break
		}
	}

	return nil
}
