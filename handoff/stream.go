package handoff

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff/internal/frame"
)

const (
	// A stream is full at this many bytes of queued frames and unanswered forwarded requests.
	maxPending = 32 << 20
	// A stream fails if its queue exceeds this many bytes, not counting records.
	maxQueued = 64 << 20
	// The approximate number of bytes that are encoded and written at once.
	maxWrite = 256 << 10
)

var (
	errFull   = errors.New("the peer is not reading")
	errClosed = errors.New("the stream was closed")
)

// stream is one side of the FIFO stream of a session. Frames may be queued
// before it is connected.
type stream struct {
	source *session // at the source; nil at the target
	far    farEnd
	line   atomic.Pointer[resumableConn] // nil until the stream is connected
	ready  chan struct{}                 // wakes the writer when a frame is queued or the stream has ended
	// drained is called by the writer when the stream is not full any more, if set.
	drained func()
	// forwarded counts the bytes of unanswered forwarded requests, at the source.
	forwarded atomic.Int64
	// written counts the frames that the connection has taken.
	written atomic.Uint64

	mu       sync.Mutex // guards the fields below
	queue    []*Frame
	raw      []byte // encoded frames to send ahead of the queue
	queued   int    // bytes of the queue, roughly
	overhead int    // approximate bytes of the queue, not counting records
	wasFull  bool   // the stream was full and has not drained since
	err      error  // why the stream ended

	pushed uint64 // frames that were ever queued
	taken  uint64 // those that have left the queue; the writer may read it without the lock

	confirms confirmWatch
}

func newStream(source *session, far farEnd) *stream {
	return &stream{source: source, far: far, ready: make(chan struct{}, 1)}
}

// send queues a frame, which belongs to the stream from then on. It never blocks; on
// a stream that is over it does nothing.
func (s *stream) send(f *Frame) {
	s.mu.Lock()
	defer s.mu.Unlock()

	if s.err != nil {
		return
	}

	s.queue = append(s.queue, f)
	s.pushed++
	s.queued += frameBacklog(f)
	s.overhead += frameOverhead(f)

	if s.overhead > maxQueued {
		s.err = errFull
		s.queue, s.raw = nil, nil
	}

	s.notify()
}

// full reports whether the stream's backlog has reached maxPending.
func (s *stream) full() bool {
	s.mu.Lock()
	defer s.mu.Unlock()

	full := int64(s.queued)+s.forwarded.Load() >= maxPending
	s.wasFull = s.wasFull || full

	return full
}

// sendRaw queues encoded frames, to be sent before the frames in s.queue.
func (s *stream) sendRaw(b []byte) {
	s.mu.Lock()
	defer s.mu.Unlock()

	s.raw = append(s.raw, b...)
	s.notify()
}

// fail ends the stream.
func (s *stream) fail(err error) {
	s.mu.Lock()
	defer s.mu.Unlock()

	if s.err == nil {
		s.err = err
		s.queue, s.raw = nil, nil
	}

	s.notify()
}

func (s *stream) cause() error {
	s.mu.Lock()
	defer s.mu.Unlock()

	return s.err
}

func (s *stream) notify() {
	select {
	case s.ready <- struct{}{}:
	default:
	}
}

// takeHellos removes the HELLO and WELCOME frames from the queue and returns their shards.
func (s *stream) takeHellos() []segue.ShardID {
	s.mu.Lock()
	defer s.mu.Unlock()

	var (
		shards []segue.ShardID
		rest   []*Frame
	)

	for _, f := range s.queue {
		if f.Kind == FrameHello || f.Kind == FrameWelcome {
			shards = append(shards, f.Shard)
			s.queued -= frameBacklog(f)
			s.overhead -= frameOverhead(f)
		} else {
			rest = append(rest, f)
		}
	}

	s.queue = rest

	return shards
}

// take dequeues the next batch. It also returns whether a full stream has now drained, and the error that ended
// the stream, if any.
func (s *stream) take(spare []*Frame) (raw []byte, frames []*Frame, drained bool, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()

	n, size := 0, 0
	for ; n < len(s.queue) && size < maxWrite; n++ {
		size += frameBacklog(s.queue[n])
		s.overhead -= frameOverhead(s.queue[n])
	}

	raw, s.raw = s.raw, nil
	s.queued -= size

	if n == len(s.queue) {
		frames, s.queue = s.queue, spare[:0]
	} else {
		frames = append(spare[:0], s.queue[:n]...)
		clear(s.queue[:n])
		s.queue = s.queue[n:]
		s.notify()
	}

	s.taken = s.pushed - uint64(len(s.queue))

	drained = s.wasFull && s.queued < maxPending/2
	s.wasFull = s.wasFull && !drained

	return raw, frames, drained, s.err
}

// write sends queued frames until the stream ends or ctx is done, and then closes l. It sends pings to keep an
// idle stream alive and to acknowledge received bytes.
func (s *stream) write(ctx context.Context, l *resumableConn) {
	defer func() { l.end(s.cause()) }()

	ping := time.NewTicker(l.silence / 4)
	defer ping.Stop()

	var (
		buf   []byte
		spare []*Frame
	)

	for {
		select {
		case <-s.ready:
			runtime.Gosched() // let other senders queue their frames, so that one write carries all
		case <-ping.C:
			s.sendRaw(l.ping())
		case <-ctx.Done():
			s.fail(context.Cause(ctx))

			return
		}

		raw, list, drained, err := s.take(spare)
		if err != nil {
			return
		}

		if drained && s.drained != nil {
			s.drained()
		}

		if s.source != nil {
			s.source.adapt(list)
		}

		buf = append(buf[:0], raw...)

		buf, err = s.writeAll(l, buf, list)
		if err != nil {
			s.fail(fmt.Errorf("write: %w", err))

			return
		}

		s.written.Store(s.taken)

		spare = recycle(list)

		if cap(buf) > 1<<20 {
			buf = nil
		}
	}
}

// recycle frees sent frames and returns the cleared list for reuse.
func recycle(list []*Frame) []*Frame {
	for _, f := range list {
		if f.Kind == FramePiece || f.Kind == FrameBlock {
			FreePiece(f.Record.Bytes)
		} else {
			FreeRecord(f.Record.Bytes)
		}

		frame.Free(f)
	}

	clear(list)

	return list
}

// adapt converts forwarded requests to versions that the target can read. The source keeps the originals, in case
// it has to run them itself.
func (x *session) adapt(list []*Frame) {
	for _, f := range list {
		if f.Kind == FrameForward {
			x.d.cfg.Host.Adapt(x.to, f.Process, &f.Request.Body)
		}
	}
}
