package rpc

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"sync"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/wire"
)

// idSize is the size of the request id that payloads begin with, in bytes.
const idSize = 8

// maxDirect is the largest frame that a sender writes itself on an otherwise idle connection. Waking the writer
// goroutine would take about as long as the write. A frame of this size fits any empty socket buffer.
const maxDirect = 8 << 10

// A Conn is one end of a connection. Its methods may be called from several
// goroutines.
type Conn struct {
	nc  net.Conn
	cfg Config

	done      chan struct{} // closed when no more requests can be made
	stopped   chan struct{} // closed when Run is told to stop
	wake      chan struct{} // capacity 1: there is something to write
	room      chan struct{} // capacity 1: the reader may resume
	calls     sync.Pool     // reusable *call values
	slowTimer *time.Timer   // runs checkSlow

	mu             sync.Mutex // guards the fields below
	err            error      // why the connection ended; done is closed then
	stopping       bool       // stopped is closed
	pending        map[uint64]*call
	last           uint64 // id of the last request
	newest         uint64 // id of the frame queued last, or 0 if that frame expects no reply
	out            queue
	counted        int           // the memory of out that is counted in Config.Memory
	space          chan struct{} // closed when out is emptied; nil if no sender is waiting
	checkScheduled bool          // slowTimer is armed
	serving        int           // requests of the peer without a reply
	held           bool          // the reader is blocked by MaxServing or MaxQueued
	spare          []byte        // the buffer of the last write
	writing        bool          // a goroutine has claimed the next write; it wakes the writer for any remaining frames
	unread         bool          // the peer may not have read all that was queued
}

// A call is a request that waits for its reply.
type call struct {
	id uint64
	// result buffers two values: an optional notice that the call is slow, and the result. The goroutine that
	// removes the call from Conn.pending sends the result.
	result chan result
	// seen counts the runs of checkSlow that found the call pending. At slowChecks, the caller starts to watch its
	// context and deadline.
	seen uint8
	// queued is set while the frame is unwritten in Conn.out, where place is its index in queue.requests.
	queued bool
	place  int
}

type result struct {
	typ  wire.FrameType
	body []byte
	err  error
	late bool // only a notice that the call is slow; the result follows
}

// NewConn returns one end of the connection c. It starts nothing: c is used
// once [Conn.Run] is called, which also closes it.
func NewConn(c net.Conn, cfg Config) (*Conn, error) {
	if err := cfg.Validate(); err != nil {
		return nil, fmt.Errorf("rpc: %w", err)
	}

	conn := &Conn{
		nc: c, cfg: cfg.withDefaults(), done: make(chan struct{}), stopped: make(chan struct{}),
		wake: make(chan struct{}, 1), room: make(chan struct{}, 1), pending: make(map[uint64]*call),
	}
	conn.slowTimer = time.AfterFunc(time.Hour, conn.checkSlow)
	conn.slowTimer.Stop()

	return conn, nil
}

// Done is closed when the connection has ended, or has begun to end: no more
// requests can be made.
func (c *Conn) Done() <-chan struct{} { return c.done }

// Do sends a request, of type CALL or REQUEST, and waits for its reply. The
// body is copied before Do waits for the reply; the reply belongs to the
// caller.
//
// Do waits until ctx ends or the deadline until passes; zero means no deadline. With a deadline, Do may notice the
// end of ctx a few milliseconds late. Most replies arrive much sooner, and creating a context for each request
// would cost 5% of a call.
//
// The outcome is known if Do returns a reply, or an error that the peer gave
// instead of one. Otherwise the error matches [segue.ErrRetry] if the request
// was certainly not sent, and [segue.ErrOutcomeUnknown] if it may have been,
// whether ctx ended or the connection did; it also matches the cause of ctx. A
// request that can never be sent is [segue.ErrBadRequest] or
// [segue.ErrTooLarge].
func (c *Conn) Do(
	ctx context.Context, until time.Time, t wire.FrameType, body []byte,
) (rt wire.FrameType, reply []byte, err error) {
	if err := checkRequest(t, body); err != nil {
		return 0, nil, err
	}

	k, ok := c.calls.Get().(*call)
	if !ok {
		k = &call{result: make(chan result, 2)}
	}

	k.seen = 0
	if until.IsZero() || time.Until(until) <= slowChecks*checkInterval {
		k.seen = slowChecks
	}

	watchesDeadline := k.seen == slowChecks

	if err := c.send(ctx, until, t, body, k); err != nil {
		c.calls.Put(k)

		return 0, nil, notSent(err)
	}

	var r result
	if !watchesDeadline {
		r = <-k.result
	}

	if watchesDeadline || r.late {
		r, ok = c.awaitResult(ctx, until, k)
		if !ok {
			return 0, nil, r.err // k was abandoned before it was written, and is not reused
		}
	}

	c.calls.Put(k)

	return r.typ, r.body, r.err
}

// awaitResult waits for the result of k until ctx ends or the deadline passes. It returns false if k must not be
// reused.
func (c *Conn) awaitResult(ctx context.Context, until time.Time, k *call) (result, bool) {
	ctx, cancel := bounded(ctx, until)
	defer cancel()

	select {
	case r := <-k.result:
		return r, true
	case <-ctx.Done():
		return c.abandon(ctx, k)
	}
}

// bounded adds the deadline until to ctx, unless it is zero.
func bounded(ctx context.Context, until time.Time) (context.Context, context.CancelFunc) {
	if until.IsZero() {
		return ctx, func() {}
	}

	return context.WithDeadline(ctx, until)
}

const (
	checkInterval = 5 * time.Millisecond // the time between two runs of checkSlow
	slowChecks    = 2                    // a call is slow once this many runs have found it pending
)

// checkSlow notifies the calls that were already pending at its previous run, so that they start to watch their
// deadlines.
func (c *Conn) checkSlow() {
	c.mu.Lock()
	defer c.mu.Unlock()

	c.checkScheduled = false

	for _, k := range c.pending {
		if k.seen == slowChecks {
			continue
		}

		k.seen++
		if k.seen == slowChecks {
			k.result <- result{late: true} // buffered, so it does not block
		} else {
			c.scheduleCheck()
		}
	}
}

// scheduleCheck ensures that checkSlow will run. The caller holds c.mu.
func (c *Conn) scheduleCheck() {
	if !c.checkScheduled {
		c.checkScheduled = true

		c.slowTimer.Reset(checkInterval)
	}
}

func checkRequest(t wire.FrameType, body []byte) error {
	switch {
	case !isRequest(t):
		return fmt.Errorf("%v is not a request type: %w", t, segue.ErrBadRequest)
	case idSize+len(body) > t.MaxPayload():
		return fmt.Errorf("the body of a %v has %d bytes, at most %d are allowed: %w",
			t, len(body), t.MaxPayload()-idSize, segue.ErrTooLarge)
	}

	return nil
}

func isRequest(t wire.FrameType) bool { return t == wire.Call || t == wire.Request }

func isReply(t wire.FrameType) bool {
	return t == wire.Reply || t == wire.Redirect || t == wire.Answer
}

func notSent(cause error) error { return fmt.Errorf("%w, nothing was sent: %w", segue.ErrRetry, cause) }

func maybeSent(cause error) error {
	return fmt.Errorf("%w, the request may have been sent: %w", segue.ErrOutcomeUnknown, cause)
}

// send queues a request, and registers k for its reply unless k is nil. An
// error means that nothing was queued.
func (c *Conn) send(ctx context.Context, until time.Time, t wire.FrameType, body []byte, k *call) error {
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}

	size := wire.FrameSize(t, idSize+len(body))

	for {
		c.mu.Lock()

		if err := c.closed(); err != nil {
			c.mu.Unlock()

			return err
		}

		if c.out.size() == 0 || c.out.size()+size <= c.cfg.MaxQueued {
			break
		}

		if c.space == nil {
			c.space = make(chan struct{})
		}

		space := c.space
		c.mu.Unlock()

		if err := await(ctx, until, space, c.done); err != nil {
			return err
		}
	}

	defer c.mu.Unlock()

	// If the peer has read everything, the socket's buffer is empty. A small write then cannot block past the
	// caller's deadline, so this goroutine performs it.
	direct := !c.unread && !c.writing && size <= maxDirect
	c.writing = c.writing || direct

	var id uint64

	if k != nil {
		c.last++
		id = c.last
		k.id, k.queued = id, true
		c.pending[id] = k

		if k.seen < slowChecks {
			c.scheduleCheck()
		}
	}

	c.push(t, id, body, k)

	if direct {
		c.writeQueued()
	}

	return nil
}

// await waits until either channel is closed. It returns an error if ctx ends or the deadline passes first.
func await(ctx context.Context, until time.Time, there, over <-chan struct{}) error {
	ctx, cancel := bounded(ctx, until)
	defer cancel()

	select {
	case <-there:
	case <-over:
	case <-ctx.Done():
		return context.Cause(ctx)
	}

	return nil
}

// closed returns why no requests can be made, or nil. The caller holds c.mu.
func (c *Conn) closed() error {
	switch {
	case c.err != nil:
		return c.err
	case c.stopping:
		return ErrStopped
	}

	return nil
}

// ErrUnread ends a connection whose peer does not read its replies: more than Config.MaxReplies bytes were queued.
var ErrUnread = errors.New("the peer is not reading its replies")

// ErrStopped means that this end stopped the connection. It implies nothing about the peer's health.
var ErrStopped = errors.New("the connection was stopped")

var errPeer = errors.New("the peer closed the connection")

// push queues a frame. The caller has checked the payload against t.MaxPayload, and holds c.mu.
func (c *Conn) push(t wire.FrameType, id uint64, body []byte, k *call) {
	var prefix [idSize]byte

	binary.BigEndian.PutUint64(prefix[:], id)
	c.out.push(t, prefix[:], body, k)
	c.unread, c.newest = true, 0

	if k != nil {
		c.newest = id
	}

	if !c.writing {
		signal(c.wake)
	}
}

// abandon cancels a request whose ctx has ended. It returns false if k must not be reused.
func (c *Conn) abandon(ctx context.Context, k *call) (result, bool) {
	c.mu.Lock()
	defer c.mu.Unlock()

	if c.pending[k.id] != k {
		return <-k.result, true // the call has completed meanwhile
	}

	delete(c.pending, k.id)

	if k.queued {
		c.out.drop(k)

		return result{err: notSent(context.Cause(ctx))}, false
	}

	return result{err: maybeSent(context.Cause(ctx))}, true
}

// complete delivers the result of request id, unless the request was abandoned.
func (c *Conn) complete(id uint64, t wire.FrameType, body []byte, err error) {
	c.mu.Lock()

	k, ok := c.pending[id]
	ok = ok && !k.queued
	if ok { // ignore a reply to a request that was never sent
		delete(c.pending, id)

		c.unread = c.unread && (id != c.newest || len(c.pending) > 0)
	}

	c.mu.Unlock()

	if !ok {
		return
	}

	r := result{typ: t, err: err}
	if err == nil {
		r.body = append(make([]byte, 0, len(body)), body...)
	}

	k.result <- r
}

// fail ends the connection and fails its pending calls. Only the first cause is kept, and it becomes ErrStopped if
// Run was already told to stop.
func (c *Conn) fail(cause error) {
	c.mu.Lock()
	defer c.mu.Unlock()

	if c.err != nil {
		return
	}

	if c.stopping {
		cause = ErrStopped
	}

	c.err = cause
	close(c.done)

	for id, k := range c.pending {
		delete(c.pending, id)

		if k.queued {
			k.result <- result{err: notSent(cause)}
		} else {
			k.result <- result{err: maybeSent(cause)}
		}
	}

	c.cfg.Memory.Count(-c.counted)
	c.out, c.counted = queue{}, 0
}

// signal wakes the one goroutine that waits on a channel of capacity 1.
func signal(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}
