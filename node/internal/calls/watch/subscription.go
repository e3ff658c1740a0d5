package watch

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/internal/base/clock"
	"github.com/segue-cluster/segue/internal/base/membudget"
	"github.com/segue-cluster/segue/node/internal/calls/router"
	"github.com/segue-cluster/segue/node/internal/core/crashlog"
	"github.com/segue-cluster/segue/node/internal/core/kind"
	"github.com/segue-cluster/segue/node/internal/core/pending"
	"github.com/segue-cluster/segue/node/internal/core/wake"
)

const (
	minQueryInterval = 10 * time.Millisecond  // minimum time between two queries
	maxQueryInterval = 30 * time.Second       // a query is repeated after this time even without a notification
	watchPoll        = time.Second            // polling interval while the owner refuses to report the version
	memoryPause      = 500 * time.Millisecond // delay after a query or a delivery for which there was no memory
	maxMemoryJitter  = 4 * time.Second        // spreads the repetitions of refused queries

	cachedCopies = 2 // an answer is cached as it arrived, and as JSON
)

// A Subscription repeats one query, and waits for a change of the process before each repetition. All local
// watchers of the same query share a Subscription: one of them runs the query, and the others wait for its result.
type Subscription struct {
	svc   *Service
	users int           // guarded by the lock of [subscriptions]
	turn  chan struct{} // lock held by the querying watcher, which alone changes the fields below

	Request *router.Request
	version uint64 // the process's version before the latest query
	known   bool   // version is valid
	moves   uint64 // the shard's move count at that time; a new owner's release may answer differently

	link   link
	reader Reader // set by [Service.Repeat], and called instead of the query
	active bool   // the reader's latest read followed a change, so the next may be a long poll

	begun atomic.Uint64 // number of queries started
	last  atomic.Pointer[result]
	hurry chan struct{} // signaled to query without waiting for a change; drained before each query
}

// A result is an answer to a watcher. It is immutable.
type result struct {
	number uint64 // sequence number of the query
	reply  *reply
	err    error
	digest segue.Digest // zero before the first answer

	next  chan struct{} // closed at the next result
	other chan struct{} // closed at the next result that differs
}

// A reply is shared by consecutive results that are equal.
type reply struct {
	body          handoff.Body
	plain, quoted encoding
	memory        *membudget.Shared // claimed while remote watchers are being sent the reply
}

type encoding struct {
	once sync.Once
	text []byte
	err  error
}

// Subscribe returns a subscription to a query of a process. The caller encodes the message into its Request. It
// fails if h is not a query.
func (ws *Service) Subscribe(addr segue.Address, h *kind.Handler) (*Subscription, error) {
	if !h.Query {
		return nil, fmt.Errorf("%s: %q is not a query, and only queries can be watched: %w", addr, h.Name, segue.ErrBadRequest)
	}

	w := &Subscription{svc: ws, turn: make(chan struct{}, 1), hurry: make(chan struct{}, 1)}
	w.Request = ws.Router.Acquire()
	w.Request.Addr = addr
	w.last.Store(&result{reply: &reply{}, next: make(chan struct{}), other: make(chan struct{})})

	return w, nil
}

// subscriptions holds the active subscriptions of a node.
type subscriptions struct {
	mu sync.Mutex // guards the field below
	of map[topic]*Subscription
}

// A topic identifies the subscriptions that can be shared.
type topic struct {
	addr          segue.Address
	message, body string
	want          uint32
	reader        Reader
}

func (w *Subscription) topic() topic {
	return topic{w.Request.Addr, w.Request.Body.Name, string(w.Request.Body.Bytes), w.Request.Want, w.reader}
}

// join returns the shared subscription for the topic of w, which may be w. The caller passes it to leave.
func (l *subscriptions) join(w *Subscription) *Subscription {
	l.mu.Lock()
	defer l.mu.Unlock()

	t := w.topic()
	if l.of[t] == nil {
		l.of[t] = w
	}

	l.of[t].users++

	return l.of[t]
}

func (l *subscriptions) leave(w *Subscription) {
	l.mu.Lock()
	defer l.mu.Unlock()

	w.users--
	if w.users == 0 {
		delete(l.of, w.topic())
	}
}

// next waits for a result whose digest differs from seen, or returns nil if ctx ends first. The result's query
// begins after this call, because an earlier query could miss the caller's own writes.
func (w *Subscription) next(ctx context.Context, seen segue.Digest) *result {
	before, last := w.begun.Load(), w.last.Load()
	if last.number != before || last.digest != seen {
		// A query that began before this call may have consumed the latest change. Have the next query run without
		// waiting for another change.
		wake.Signal(w.hurry)
	}

	for ctx.Err() == nil {
		r := w.last.Load()
		updated := r.other

		if r.digest != seen {
			if r.number > before {
				return r
			}

			updated = r.next
		}

		select {
		case w.turn <- struct{}{}:
			if w.last.Load() == r {
				w.ask(ctx)
			}

			if ctx.Err() != nil {
				wake.Signal(w.hurry) // this watcher may have consumed a change without publishing its result
			}

			<-w.turn
		case <-updated:
		case <-ctx.Done():
		}
	}

	return nil
}

// ask waits until the answer may have changed, runs the query and publishes the result, unless ctx ends.
func (w *Subscription) ask(ctx context.Context) {
	ctx, interrupt := context.WithCancel(ctx)
	defer interrupt()

	// After an interruption, w.version may include a change whose result was not published, so it is invalidated.
	defer func() { w.known = w.known && ctx.Err() == nil }()

	fault := w.link.current(interrupt)
	if fault == nil || w.svc.Lifecycle.Err() != nil {
		fault = nil

		w.await(ctx)
	} else {
		w.awaitRecovery(ctx, fault)
	}

	if ctx.Err() != nil {
		return
	}

	select {
	case <-w.hurry:
	default:
	}

	number, err := w.begun.Add(1), fault
	w.Request.History, w.Request.Outcome = crashlog.History{}, pending.Outcome{}

	if fault == nil {
		err = w.query(ctx)
	}

	if ctx.Err() == nil {
		w.publish(number, err)
	}
}

// awaitRecovery returns at once if a fault is new, and otherwise when a watcher needs a result or ctx ends.
func (w *Subscription) awaitRecovery(ctx context.Context, fault error) {
	w.known = false
	if !errors.Is(w.last.Load().err, fault) {
		return
	}

	select {
	case <-w.hurry:
	case <-w.svc.Lifecycle.Stopped:
	case <-ctx.Done():
	}
}

// query leaves the answer of the process in the outcome of the request.
func (w *Subscription) query(ctx context.Context) error {
	// This watcher's deadline must not apply to the others.
	limited, cancel := context.WithTimeout(context.WithoutCancel(ctx), w.svc.CallTimeout)
	defer cancel()

	stop := context.AfterFunc(ctx, cancel)
	defer stop()

	if err := w.svc.Router.Call(limited, w.Request); err != nil {
		return err
	}

	growth := len(w.Request.Outcome.Reply.Body.Bytes) - len(w.last.Load().reply.body.Bytes)
	if err := w.svc.Memory.AdmitCached(cachedCopies * growth); err != nil {
		w.Request.Outcome = pending.Outcome{}

		return fmt.Errorf("cache the answer of %s: %w", w.Request.Addr, err)
	}

	return nil
}

// publish gives the outcome of the request to all watchers.
func (w *Subscription) publish(number uint64, err error) {
	was, latest := w.last.Load(), &w.Request.Outcome.Reply
	r := &result{number, was.reply, err, answerDigest(latest, err), make(chan struct{}), was.other}

	if r.digest != was.digest || latest.Body.Version != was.reply.body.Version {
		r.reply = &reply{body: latest.Body, memory: w.svc.claimFor(&latest.Body)}
	}

	if r.digest != was.digest {
		r.other = make(chan struct{})
		defer close(was.other)
	}

	w.Request.Outcome = pending.Outcome{} // it may be a second copy of an unchanged answer
	w.last.Store(r)
	close(was.next)
}

// answerDigest returns a hash that distinguishes answers.
func answerDigest(r *handoff.Reply, err error) segue.Digest {
	h := sha256.New()
	_, _ = fmt.Fprintf(h, "%s %t %q ", segue.CodeOf(err), errors.Is(err, errNoQuorum), r.Detail)
	_, _ = h.Write(r.Body.Bytes)

	return segue.Digest(h.Sum(nil))
}

// await returns when the answer may have changed, or a watcher needs a result now.
func (w *Subscription) await(ctx context.Context) {
	first := w.begun.Load() == 0
	// Limit the rate of queries. A Reader fetches stream events, and is delayed only after a failure.
	if !first && (w.reader == nil || !w.known) {
		clock.Pause(ctx, minQueryInterval)
	}

	if w.reader == nil && errors.Is(w.last.Load().err, segue.ErrMemoryLimit) { // no change announces the end of a shortage
		w.known = false

		clock.Pause(ctx, memoryPause+rand.N(maxMemoryJitter))
	}

	if w.svc.Lifecycle.Driver() == nil {
		return // the router waits for the node to start
	}

	ctx, cancel := context.WithTimeout(ctx, maxQueryInterval)
	defer cancel()

	for waits := true; waits && ctx.Err() == nil; {
		var err error
		waits, err = w.unchanged(ctx)
		if !first && err != nil && !router.Retryable(err) {
			select {
			case <-time.After(watchPoll):
			case <-w.hurry:
			case <-ctx.Done():
			}
		}
	}
}

// unchanged asks the owner for the version of the process and, if it is the version last seen, waits for a change.
// It reports true if the wait ended because the process may have moved.
func (w *Subscription) unchanged(ctx context.Context) (bool, error) {
	addr := w.Request.Addr

	next := w.svc.Changes.await(addr)
	defer w.svc.Changes.leave(addr, next)

	moves := w.svc.Changes.shard(addr).moves.Load()

	version, err := w.svc.versionOf(ctx, addr)
	if err != nil || !w.known || version != w.version || moves != w.moves {
		w.version = version
		w.moves = moves
		w.known = err == nil

		return false, err
	}

	select {
	case <-next.over:
	case <-w.hurry:
		return false, nil
	case <-w.svc.Lifecycle.Stopped:
		return false, nil
	case <-ctx.Done():
		return false, nil
	}

	if next.known {
		w.version = next.version
	}

	return !next.known, nil
}
