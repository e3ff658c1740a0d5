package handoff

import (
	"errors"
	"fmt"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff/internal/frame"
	"github.com/segue-cluster/segue/handoff/internal/protocol"
	"github.com/segue-cluster/segue/handoff/internal/retransmit"
	"github.com/segue-cluster/segue/internal/wire"
)

// readOut is how long a replaced connection is still read, so that data in flight need not be resent.
const readOut = 10 * time.Millisecond

var (
	errBroken = errors.New("the connection broke")
	errGap    = errors.New("the missing data is no longer in the retransmission buffer")
)

// resumableConn is one end of a stream's connection. If the connection breaks, a new one replaces it and retransmits
// the lost bytes. The reader and the writer see only a delay. See docs/internals/wire.md.
//
// One goroutine reads and one writes.
type resumableConn struct {
	silence    time.Duration // idle time after which a connection counts as broken
	frames     *wire.Reader  // splits the stream into frames
	heard      time.Time     // when the reader last extended its deadline
	over       chan struct{} // closed when the stream ends
	offerReady chan struct{} // signals that offered was set

	// The first read after an answer to the source waits for a round trip, which may exceed silence. At the target, greeting is
	// the limit for that read, and greeted is set until it has returned. Only the reader uses them.
	greeting time.Duration
	greeted  bool

	// The reader calls renew, which is nil until the session is greeted. Both renew and session are set before the writer starts.
	renew   renewal
	renewed func() // wakes the writer to retransmit the lost bytes
	session segue.SessionID

	received atomic.Uint64 // bytes, over all connections

	mu           sync.Mutex // guards the fields below
	changed      sync.Cond  // uses mu; signals a change of conn or err
	conn         net.Conn   // nil while it is broken
	retired      bool       // conn is being replaced: it is still read, but no longer written
	broken       error      // why the last connection broke
	err          error      // why the stream has ended for good
	sent         retransmit.Buffer
	next         uint64       // position of the first byte not yet written to conn
	pings        uint64       // acknowledgments that the peer has sent
	acknowledged uint64       // bytes that the peer's last ping reported
	readerDone   bool         // the reader has exited, so a broken connection is not replaced
	offered      *resumeOffer // at the target: a new connection from the source that waits to replace conn
}

func newResumableConn(conn net.Conn, silence time.Duration) *resumableConn {
	l := &resumableConn{
		conn:       conn,
		silence:    silence,
		over:       make(chan struct{}),
		offerReady: make(chan struct{}, 1),
		sent:       retransmit.Buffer{Limit: retransmit.DefaultLimit},
	}
	l.changed.L = &l.mu
	l.frames = wire.NewReader(l)

	return l
}

// frame returns the next frame, except for PING and RESUME, which it handles itself. The payload is valid until
// the next call.
func (l *resumableConn) frame() (wire.FrameType, []byte, error) {
	for {
		t, payload, err := l.frames.Next()

		switch {
		case err != nil:
			return 0, nil, err
		case t == wire.Ping:
			b, err := frame.DecodeBody[frame.PingBody](t, payload)
			if err == nil {
				err = l.confirmed(b.Received)
			}

			if err != nil {
				return 0, nil, err
			}
		case t == wire.Resume:
			b, err := frame.DecodeBody[frame.ResumeBody](t, payload)
			if err != nil {
				return 0, nil, err
			}

			return 0, nil, fmt.Errorf("%w: %s", protocol.ErrLeft, b.Refused)
		default:
			return t, payload, nil
		}
	}
}

// more reports whether another frame is buffered, so that [resumableConn.frame] will not block.
func (l *resumableConn) more() bool {
	t, ok := l.frames.Peek()

	return ok && t != wire.Ping && t != wire.Resume // l.frame would skip a ping and block on the frame after it
}

// confirmed discards the buffered bytes before position, which the peer has acknowledged.
func (l *resumableConn) confirmed(position uint64) error {
	l.mu.Lock()
	defer l.mu.Unlock()

	if position > l.sent.End {
		return fmt.Errorf("the peer acknowledged %d bytes of %d: %w", position, l.sent.End, segue.ErrBadRequest)
	}

	l.sent.Discard(position)
	l.acknowledged = position
	l.pings++

	return nil
}

// A receipt says how much of a stream has arrived at the peer.
type receipt struct {
	written, acknowledged uint64 // bytes
	pings                 uint64
}

func (l *resumableConn) receipt() receipt {
	l.mu.Lock()
	defer l.mu.Unlock()

	return receipt{written: l.sent.End, acknowledged: l.acknowledged, pings: l.pings}
}

// lastBreak returns why the last connection broke.
func (l *resumableConn) lastBreak() error {
	l.mu.Lock()
	defer l.mu.Unlock()

	return l.broken
}

// reroute replaces the connection. The new one leads through a relay if the direct route is slow.
func (l *resumableConn) reroute() {
	l.mu.Lock()
	conn := l.conn
	l.mu.Unlock()

	if conn != nil {
		l.retire(conn, protocol.ErrSilent)
	}
}

// ping returns a keepalive frame, which also acknowledges the received bytes.
func (l *resumableConn) ping() []byte {
	b, err := frame.AppendBody(nil, wire.Ping, &frame.PingBody{Received: l.received.Load()})
	if err != nil {
		panic(err) // encoding a ping cannot fail
	}

	return b
}

// Read implements [io.Reader]. It fails when the stream is lost.
func (l *resumableConn) Read(b []byte) (int, error) {
	for {
		l.mu.Lock()

		conn, err := l.conn, l.err
		if now := time.Now(); conn != nil && !l.retired && now.Sub(l.heard) > l.silence/8 {
			_ = conn.SetReadDeadline(l.nextDeadline(now))
		}

		l.mu.Unlock()

		switch {
		case err != nil:
			return 0, err
		case conn == nil:
			if err := l.resume(); err != nil {
				return 0, err
			}

			continue
		}

		n, err := conn.Read(b)
		if n > 0 || err == nil {
			l.received.Add(uint64(n))
			l.greeted = false

			return n, nil // if err is set, the next conn.Read returns it again
		}

		if e, ok := errors.AsType[net.Error](err); ok && e.Timeout() {
			err = protocol.ErrSilent
		}

		l.lose(conn, err)
	}
}

// nextDeadline returns until when the reader waits for data. The caller holds l.mu.
func (l *resumableConn) nextDeadline(now time.Time) time.Time {
	if l.greeted {
		return now.Add(max(l.silence, l.greeting))
	}

	l.heard = now

	return now.Add(l.silence)
}

// Write implements [io.Writer]. It returns when a connection has taken b, and waits
// for one if there is none.
func (l *resumableConn) Write(b []byte) (int, error) {
	for part := range slices.Chunk(b, maxWrite) {
		l.mu.Lock()
		l.sent.AddUnsent(part, l.next) // earlier bytes stay buffered for retransmission
		l.mu.Unlock()

		if err := l.flush(); err != nil {
			return 0, err
		}
	}

	return len(b), nil
}

// flush writes all unsent bytes, on a new connection if necessary.
func (l *resumableConn) flush() error {
	for {
		conn, rest, err := l.rest()
		if err != nil || len(rest) == 0 {
			return err
		}

		// A peer that stops reading for this long counts as unreachable.
		err = conn.SetWriteDeadline(time.Now().Add(5 * l.silence))
		if err == nil {
			_, err = conn.Write(rest)
		}

		if err != nil {
			l.retire(conn, err)

			continue
		}

		l.mu.Lock()

		if l.conn == conn { // otherwise resume sets next to the peer's position
			l.next += uint64(len(rest))
		}

		l.mu.Unlock()
	}
}

// rest waits for a usable connection, and returns it with the next unsent bytes.
func (l *resumableConn) rest() (net.Conn, []byte, error) {
	l.mu.Lock()
	defer l.mu.Unlock()

	for (l.conn == nil || l.retired) && l.err == nil {
		l.changed.Wait()
	}

	switch {
	// This case comes first. After the stream has ended, the peer may have acknowledged a write that l.next does
	// not count, which the second case would report as the peer's error.
	case l.err != nil:
		return nil, nil, l.err
	case !l.sent.Has(l.next):
		return nil, nil, fmt.Errorf("the peer acknowledged %d bytes, but %d were written: %w", l.sent.First, l.next, segue.ErrBadRequest)
	}

	return l.conn, l.sent.From(l.next), nil
}

// retire stops writing to a connection, and lets the reader drain it briefly before replacing it.
func (l *resumableConn) retire(conn net.Conn, err error) {
	l.mu.Lock()

	if l.renew == nil || l.readerDone || l.conn != conn {
		l.mu.Unlock()
		l.lose(conn, err)

		return
	}

	l.retired, l.broken = true, err
	_ = conn.SetReadDeadline(time.Now().Add(readOut))
	l.mu.Unlock()
}

// lose ends a connection that broke.
func (l *resumableConn) lose(conn net.Conn, err error) {
	l.mu.Lock()

	if l.conn == conn {
		l.conn = nil
		l.retired = false
		l.broken = err
		if (l.renew == nil || l.readerDone) && l.err == nil {
			l.err = err
		}

		l.changed.Broadcast()
	}

	l.mu.Unlock()

	_ = conn.Close()
}

// endReading records that the reader has exited. Writes continue until the connection breaks.
func (l *resumableConn) endReading() {
	l.mu.Lock()
	defer l.mu.Unlock()

	l.readerDone = true
	if (l.conn == nil || l.retired) && l.err == nil {
		l.err = l.broken
		l.changed.Broadcast()
	}
}

// resume continues the stream on a new connection.
func (l *resumableConn) resume() error {
	received := l.received.Load()
	conn, position, err := l.renew(received)

	l.mu.Lock()

	switch {
	case l.err != nil:
		err = l.err
	case err != nil:
	case !l.sent.Has(position):
		err = errGap
	}

	if err == nil {
		l.conn = conn
		l.next = position
		l.heard, l.greeted = time.Time{}, true
		l.sent.Discard(position)

		if l.offered != nil { // the source has already opened a newer connection
			l.retired = true
			_ = conn.SetReadDeadline(time.Now().Add(readOut))
		}
	} else if l.err == nil {
		l.err = fmt.Errorf("%w: %w; failed to reconnect: %w", errBroken, l.broken, err)
		err = l.err
	}

	l.changed.Broadcast()
	l.mu.Unlock()

	if err == nil {
		l.renewed()
	} else if conn != nil {
		_ = conn.Close()
	}

	return err
}

// end closes the stream. If it is still connected, end sends the reason to the peer, which then does not wait for
// a reconnect. Once the writer has started, only the writer may call it.
func (l *resumableConn) end(why error) {
	l.mu.Lock()

	first := l.err == nil
	if first {
		l.err = net.ErrClosed
	}

	conn, whole := l.conn, l.next == l.sent.End
	l.conn = nil
	l.changed.Broadcast()

	select {
	case <-l.over:
	default:
		close(l.over)
	}

	l.mu.Unlock()

	if conn == nil {
		return
	}

	if l.renew != nil && whole && why != nil {
		b, err := frame.AppendBody(nil, wire.Resume, &frame.ResumeBody{Session: l.session, Refused: frame.Clip(why.Error())})
		if err == nil && conn.SetWriteDeadline(time.Now().Add(l.silence/4)) == nil {
			_, _ = conn.Write(b) // best effort: the peer also notices the close
		}
	}

	_ = conn.Close()
}
