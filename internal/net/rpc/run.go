package rpc

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/base/membudget"
	"github.com/segue-cluster/segue/internal/wire"
)

// Run reads and writes the connection until ctx ends, the peer closes it or it
// fails, then closes it, and returns after the last goroutine has ended. When
// ctx ends, no more is read, and what is queued is still written, for at most
// Config.FlushTimeout.
//
// It returns nil if ctx ended or the peer closed the connection between two
// frames. Run is called once.
func (c *Conn) Run(ctx context.Context) error {
	serve, cancel := context.WithCancelCause(context.WithoutCancel(ctx))

	var wg sync.WaitGroup

	wg.Go(c.write)
	wg.Go(func() { c.watch(ctx) })

	err := c.read(serve)

	select {
	case <-c.stopped: // watch interrupted the read
		<-c.done // wait until the final write has finished or failed
	default:
		c.fail(err)
	}

	err = c.cause()
	cancel(err)
	wg.Wait()

	if errors.Is(err, ErrStopped) || errors.Is(err, errPeer) {
		return nil
	}

	level := slog.LevelWarn
	if errors.Is(err, net.ErrClosed) {
		level = slog.LevelDebug // it was closed locally
	}

	c.cfg.Logger.LogAttrs(ctx, level, "rpc connection failed",
		slog.String("peer", c.nc.RemoteAddr().String()), slog.Any("error", err))

	return fmt.Errorf("rpc: %w", err)
}

// cause returns why the connection ended.
func (c *Conn) cause() error {
	c.mu.Lock()
	defer c.mu.Unlock()

	return c.err
}

// watch stops the connection when ctx ends, and closes it in any case.
func (c *Conn) watch(ctx context.Context) {
	defer c.nc.Close()

	select {
	case <-c.done:
		return
	case <-ctx.Done():
	}

	c.mu.Lock()
	c.stopping = true
	c.mu.Unlock()

	close(c.stopped)

	if err := c.nc.SetReadDeadline(time.Unix(1, 0)); err != nil {
		c.fail(ErrStopped)

		return
	}

	flush := time.NewTimer(c.cfg.FlushTimeout)
	defer flush.Stop()

	signal(c.wake)

	select {
	case <-c.done:
	case <-flush.C:
		c.fail(ErrStopped)
	}
}

// write sends queued frames until the connection ends.
func (c *Conn) write() {
	for {
		select {
		case <-c.wake:
		case <-c.done:
			return
		}

		c.mu.Lock()

		if c.serving > 0 || len(c.pending) > 0 {
			// Yield to goroutines that are about to queue frames: fewer, larger writes cost much less.
			c.mu.Unlock()
			runtime.Gosched()
			c.mu.Lock()
		}

		if !c.writing {
			c.writing = true
			c.writeQueued()
		}

		c.mu.Unlock()
	}
}

// writeQueued writes the queue. The caller has set c.writing, and holds c.mu, which is
// released during the write.
func (c *Conn) writeQueued() {
	batch, stopping := c.out.take(c.spare), c.stopping
	counted := c.counted
	c.counted = 0

	if c.space != nil {
		close(c.space)
		c.space = nil
	}

	c.release()
	c.mu.Unlock()

	if err := c.flush(batch); err != nil {
		c.fail(err)
	} else if stopping {
		c.fail(ErrStopped)
	}

	c.cfg.Memory.Count(-counted)

	if cap(batch) > keepBuffer {
		batch = nil
	}

	c.mu.Lock()
	c.spare = batch
	c.endWriting()
}

// endWriting leaves any remaining frames to the writer goroutine. The caller holds c.mu.
func (c *Conn) endWriting() {
	c.writing = false

	if c.out.size() > 0 || c.stopping {
		signal(c.wake)
	}
}

func (c *Conn) flush(batch []byte) error {
	if len(batch) == 0 {
		return nil
	}

	if err := c.nc.SetWriteDeadline(time.Now().Add(c.cfg.WriteTimeout)); err != nil {
		return fmt.Errorf("write: %w", err)
	}

	if _, err := c.nc.Write(batch); err != nil {
		return fmt.Errorf("write: %w", err)
	}

	return nil
}

// release wakes a blocked reader if the limits allow another request. The caller holds c.mu.
func (c *Conn) release() {
	if c.held && c.serving < c.cfg.MaxServing && c.out.size() < c.cfg.MaxQueued {
		c.held = false

		signal(c.room)
	}
}

// read dispatches incoming frames until the connection ends, and returns the cause.
func (c *Conn) read(ctx context.Context) error {
	r := wire.NewReader(c.nc)

	for together := 0; ; together++ { // counts the frames that arrived in one batch
		if _, more := r.Peek(); !more {
			// A busy peer will soon send more. Yielding to other goroutines is cheaper than blocking on the
			// network and being woken up.
			if together > 1 {
				runtime.Gosched()
			}

			together = 0
		}

		t, payload, err := r.Next()

		switch {
		case errors.Is(err, io.EOF) && wire.ClassOf(err) == 0:
			return errPeer
		case err != nil:
			return fmt.Errorf("read: %w", err)
		case len(payload) < idSize:
			return fmt.Errorf("read: a %v without a request ID", t)
		}

		id, body := binary.BigEndian.Uint64(payload), payload[idSize:]

		switch {
		case isRequest(t):
			if !c.admit(id) {
				return ErrStopped
			}

			if _, more := r.Peek(); more || together > 0 {
				c.handle(ctx, id, t, body)
			} else {
				c.handleAlone(ctx, id, t, body)
			}
		case isReply(t):
			c.complete(id, t, body, nil)
		case t == wire.Refuse:
			c.complete(id, 0, nil, readRefusal(body))
		default:
			return fmt.Errorf("read: unexpected %v frame", t)
		}
	}
}

// admit waits until the peer's request id may be served. It returns false if
// the connection ended before that.
func (c *Conn) admit(id uint64) bool {
	for {
		c.mu.Lock()

		if c.serving < c.cfg.MaxServing && c.out.size() < c.cfg.MaxQueued {
			if id != 0 {
				c.serving++
			}

			c.mu.Unlock()

			return true
		}

		c.held = true
		c.mu.Unlock()

		select {
		case <-c.room:
		case <-c.stopped:
			return false
		case <-c.done:
			return false
		}
	}
}

// handleAlone handles a request that did not arrive in a batch. If the connection is otherwise idle and the
// handler gives a small reply at once, this goroutine writes it, which saves waking the writer goroutine. That
// write blocks if the peer is not reading, and so applies backpressure as [Conn.admit] does.
func (c *Conn) handleAlone(ctx context.Context, id uint64, t wire.FrameType, body []byte) {
	c.mu.Lock()
	direct := !c.writing && c.out.size() == 0 && len(c.pending) == 0
	c.writing = c.writing || direct
	c.mu.Unlock()

	c.handle(ctx, id, t, body)

	if !direct {
		return
	}

	c.mu.Lock()
	defer c.mu.Unlock()

	if size := c.out.size(); size > 0 && size <= maxDirect {
		c.writeQueued()
	} else {
		c.endWriting()
	}
}

func (c *Conn) handle(ctx context.Context, id uint64, t wire.FrameType, body []byte) {
	if id == 0 {
		if c.cfg.Handler != nil {
			c.cfg.Handler(ctx, t, body, func(wire.FrameType, []byte) {})
		}

		return
	}

	if c.cfg.Handler == nil {
		c.reply(id, wire.Refuse, refusal(segue.ErrUnsupported.Code(), "this end of the connection does not serve requests"))

		return
	}

	var replied atomic.Bool

	c.cfg.Handler(ctx, t, body, func(rt wire.FrameType, body []byte) {
		if replied.Swap(true) {
			return
		}

		switch {
		case !isReply(rt):
			c.reply(id, wire.Refuse, refusal(segue.ErrInternal.Code(), rt.String()+" is not a reply type"))
		case idSize+len(body) > rt.MaxPayload():
			c.reply(id, wire.Refuse, refusal(segue.ErrTooLarge.Code(),
				fmt.Sprintf("the body of a %v has %d bytes, at most %d are allowed", rt, len(body), rt.MaxPayload()-idSize)))
		default:
			c.reply(id, rt, body)
		}
	})
}

// reply queues the reply to the peer's request id, which then no longer counts toward MaxServing.
func (c *Conn) reply(id uint64, t wire.FrameType, body []byte) {
	c.mu.Lock()

	c.serving--
	c.release()

	if c.err != nil {
		c.mu.Unlock()

		return
	}

	overflow := c.out.size() > c.cfg.MaxReplies
	if !overflow {
		if len(body) > membudget.Allowance {
			c.counted += queueCopies * len(body)
			c.cfg.Memory.Count(queueCopies * len(body))
		}

		c.push(t, id, body, nil)
	}

	c.mu.Unlock()

	if overflow {
		c.fail(ErrUnread)
	}
}

// refused is the body of a REFUSE frame. It is part of the wire format.
type refused struct {
	Code   segue.Code `msgpack:"code"`
	Detail string     `msgpack:"detail"`
}

func refusal(code segue.Code, detail string) []byte {
	b, err := wire.Marshal(&refused{Code: code, Detail: detail})
	if err != nil {
		panic("rpc: " + err.Error()) // two short, valid strings always encode
	}

	return b
}

func readRefusal(body []byte) error {
	var r refused
	if err := wire.UnmarshalOpen(body, &r, wire.ControlLimits()); err != nil {
		return fmt.Errorf("the peer refused the request, and its reason could not be read: %w: %w", segue.ErrInternal, err)
	}

	return segue.FromCode(r.Code, r.Detail)
}
