package live

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/base/membudget"
	"github.com/segue-cluster/segue/internal/httpapi/apiwire"
	"github.com/segue-cluster/segue/node/internal/calls/gateway"
	"github.com/segue-cluster/segue/node/internal/calls/router"
)

const (
	maxCalls = 32 // unanswered calls of one socket; the module holds back further ones
	// A page resends a call for a minute. With this timeout, its last attempt ends inside the deduplication window.
	callTimeout = 30 * time.Second
	callBytes   = 8 << 10 // estimated memory of a waiting call, without its message
)

// startCall runs a call after the socket's earlier calls to the same process.
func (s *socket) startCall(ctx context.Context, f *frame) error {
	s.mu.Lock()
	defer s.mu.Unlock()

	if s.calls >= maxCalls {
		return segue.ErrBusy
	}

	size := callBytes + len(f.Message)
	if err := s.memory.Borrow(s.callBytes + size); err != nil {
		if s.calls == 0 {
			s.memory.Release() // the next call gets a new budget
		}

		return err
	}

	addr := segue.Address{Kind: f.Kind, Key: f.Key}
	previous, done := s.lastCalls[addr], make(chan struct{})
	s.lastCalls[addr] = done
	s.calls++
	s.callBytes += size

	go func() {
		defer close(done)

		memory := &membudget.Claim{Pool: s.h.node.Memory}
		defer memory.Release()

		var reply []byte

		began := time.Now()
		err := isolate(func() (err error) {
			reply, err = s.call(ctx, f, previous, memory)

			return err
		})

		if _, panicked := errors.AsType[*panicError](err); panicked || ctx.Err() == nil {
			s.countCall(f, began, reply, err)
		}

		memory.Keep(cap(reply))
		s.endCall(addr, size, done)

		if err != nil {
			s.report(ctx, f.ID, eventEnd, err)
		} else {
			s.send(ctx, f.ID, answerOf(reply)...)
		}
	}()

	return nil
}

// endCall frees the slot of a call. It runs before the reply is sent, because the page may send its next call as soon as it
// has the reply. It waits while a write is stalled; otherwise a page that does not read could pile up replies.
func (s *socket) endCall(addr segue.Address, size int, done chan struct{}) {
	s.writing <- struct{}{}
	defer func() { <-s.writing }()

	s.mu.Lock()
	defer s.mu.Unlock()

	s.calls--
	s.callBytes -= size

	if s.calls == 0 {
		s.memory.Release()
	}

	if s.lastCalls[addr] == done {
		delete(s.lastCalls, addr)
	}
}

func (s *socket) call(ctx context.Context, f *frame, previous <-chan struct{}, memory *membudget.Claim) (reply []byte, err error) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()

	if f.Expires != 0 { // a resent call may have spent much of the deduplication window on a slow link
		ctx, cancel = context.WithDeadline(ctx, s.opened.Add(time.Duration(f.Expires)*time.Second))
		defer cancel()
	}

	if previous != nil {
		<-previous
	}

	if ctx.Err() != nil {
		return nil, errLate
	}

	g, err := s.grant(ctx, f, f.Name, f.ReplyVersion, Read, Write)
	if err != nil {
		return nil, err
	}

	if err := checkLogin(f, g.access.Member); err != nil {
		return nil, err
	}

	q := s.h.node.Router.Acquire()
	defer s.h.node.Router.Release(q)

	q.Memory = memory

	if err := g.fill(q, f, s.h.node.Memory); err != nil {
		return nil, err
	}

	// Each member has its own IDs, so that none can fetch the reply of another's call or suppress that call.
	q.Identify(fmt.Sprintf("\x00live%q%s", g.access.Member, f.RequestID))

	if err := s.h.node.Router.Call(ctx, q); err != nil {
		if f.Quoted {
			gateway.QuoteData(g.kind.Errors, err)
		}

		return nil, err
	}

	err = isolate(func() (err error) {
		reply, err = g.reply(&q.Outcome.Reply.Body)

		return err
	})
	if err != nil {
		return nil, router.ReplyFailed(q.ReadOnly, err)
	}

	return reply, nil
}

// checkLogin refuses a call that the page made while logged in as another member. The call was meant for that member, and
// may already have run under its request IDs.
func checkLogin(f *frame, member string) error {
	login := hashOf("login", member)
	if f.Login == "" || f.Login == login {
		return nil
	}

	return &pageError{Code: apiwire.CodeForbidden, Message: "the login has changed", Retry: f.Login == unknownLogin, Login: login}
}
