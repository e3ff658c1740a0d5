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

// readOut is how long a connection that is replaced is read on: what is on its way
// need not be sent again.
const readOut = 10 * time.Millisecond

// maxFutile is how often in a row a connection may break before it has carried
// anything.
const maxFutile = 10

var (
	errBroken = errors.New("the connection broke")
	errGap    = errors.New("the missing data is no longer in the retransmission buffer")
	errFutile = errors.New("the connection keeps failing")
)

// resumableConn is one end of the connection of a stream. If the connection breaks and both
// ends know how, another one takes its place and begins with what was lost on the
// way: who reads and who writes notice nothing but the time. See
// docs/internals/wire.md.
//
// One goroutine reads and one writes.
type resumableConn struct {
	silence time.Duration // after which a connection counts as broken
	frames  *wire.Reader  // of the stream
	heard   time.Time     // by the reader, roughly
	over    chan struct{} // closed with the stream
	came    chan struct{} // something was offered

	// renew makes the next connection, given how many bytes have come, and tells how
	// many of its bytes the other end has. Nil: the first one is the only one. It
	// is called by the reader and set, with the session, before there is a writer.
	renew   func(received uint64) (net.Conn, uint64, error)
	renewed func() // something has to be written, to repeat what was lost
	session segue.SessionID

	received atomic.Uint64 // bytes, over all connections

	mu      sync.Mutex // guards the fields below
	changed sync.Cond  // on mu: conn or err
	conn    net.Conn   // nil while it is broken
	retired bool       // conn is read to its end, and used for nothing else
	broken  error      // why
	err     error      // why there will be no other one
	sent    retransmit.Buffer
	next    uint64 // position of the first byte that conn has not taken
	futile  int
	mark    uint64       // bytes of both directions, when conn began
	deaf    bool         // nobody reads any more, and so nobody would make another one
	offered *resumeOffer // at the target: a connection that waits to be the next
}

func newResumableConn(conn net.Conn, silence time.Duration) *resumableConn {
	l := &resumableConn{conn: conn, silence: silence, over: make(chan struct{}), came: make(chan struct{}, 1), sent: retransmit.Buffer{Limit: retransmit.DefaultLimit}}
	l.changed.L = &l.mu
	l.frames = wire.NewReader(l)

	return l
}

// frame returns the next frame that is not about the stream itself. Its payload is
// valid until the next call.
func (l *resumableConn) frame() (wire.FrameType, []byte, error) {
	for {
		t, payload, err := l.frames.Next()

		switch {
		case err != nil:
			return 0, nil, err
		case t == wire.Ping && len(payload) > 0:
			b, err := frame.DecodeBody[frame.PingBody](t, payload)
			if err == nil {
				err = l.confirmed(b.Received)
			}

			if err != nil {
				return 0, nil, err
			}
		case t == wire.Ping:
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

// more reports whether the next frame has arrived as well.
func (l *resumableConn) more() bool {
	t, ok := l.frames.Peek()

	return ok && t != wire.Ping && t != wire.Resume // behind those it may take long
}

// confirmed notes that the other end has everything up to a position.
func (l *resumableConn) confirmed(position uint64) error {
	l.mu.Lock()
	defer l.mu.Unlock()

	if position > l.sent.End {
		return fmt.Errorf("the peer acknowledged %d bytes of %d: %w", position, l.sent.End, segue.ErrBadRequest)
	}

	l.sent.Discard(position)

	return nil
}

// ping returns a frame that shows that this end is alive, and what it has got.
func (l *resumableConn) ping() []byte {
	var (
		b   []byte
		err error
	)

	if l.renew == nil {
		b, err = wire.AppendFrame(nil, wire.Ping, nil)
	} else {
		b, err = frame.AppendBody(nil, wire.Ping, &frame.PingBody{Received: l.received.Load()})
	}

	if err != nil {
		panic(err) // nothing in it can fail
	}

	return b
}

// Read implements [io.Reader]. It fails when the stream is lost.
func (l *resumableConn) Read(b []byte) (int, error) {
	for {
		l.mu.Lock()

		conn, err := l.conn, l.err
		if now := time.Now(); conn != nil && !l.retired && now.Sub(l.heard) > l.silence/8 {
			l.heard = now
			_ = conn.SetReadDeadline(now.Add(l.silence))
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

			return n, nil // an error comes again with the next read
		}

		if e, ok := errors.AsType[net.Error](err); ok && e.Timeout() {
			err = protocol.ErrSilent
		}

		l.lose(conn, err)
	}
}

// Write implements [io.Writer]. It returns when a connection has taken b, and waits
// for one if there is none.
func (l *resumableConn) Write(b []byte) (int, error) {
	for part := range slices.Chunk(b, maxWrite) {
		l.mu.Lock()
		l.sent.AddUnsent(part, l.next) // another connection may have to repeat what came before
		l.mu.Unlock()

		if err := l.flush(); err != nil {
			return 0, err
		}
	}

	return len(b), nil
}

// flush writes until a connection has taken everything.
func (l *resumableConn) flush() error {
	for {
		conn, rest, err := l.rest()
		if err != nil || len(rest) == 0 {
			return err
		}

		// A peer that does not read that much in that time is as good as silent.
		if err = conn.SetWriteDeadline(time.Now().Add(5 * l.silence)); err == nil {
			_, err = conn.Write(rest)
		}

		if err != nil {
			l.retire(conn, err)

			continue
		}

		l.mu.Lock()

		if l.conn == conn { // else the next one begins where the other end stopped
			l.next += uint64(len(rest))
		}

		if l.renew == nil {
			l.sent.Discard(l.next)
		}

		l.mu.Unlock()
	}
}

// rest returns some of what the connection has not taken yet, once there is one.
func (l *resumableConn) rest() (net.Conn, []byte, error) {
	l.mu.Lock()
	defer l.mu.Unlock()

	for (l.conn == nil || l.retired) && l.err == nil {
		l.changed.Wait()
	}

	switch {
	case l.err != nil: // what the last connection took may be confirmed and forgotten, but not noted
		return nil, nil, l.err
	case !l.sent.Has(l.next):
		return nil, nil, fmt.Errorf("the peer acknowledged %d bytes, but %d were written: %w", l.sent.First, l.next, segue.ErrBadRequest)
	}

	return l.conn, l.sent.From(l.next), nil
}

// retire leaves a connection to the reader, which finds its end.
func (l *resumableConn) retire(conn net.Conn, err error) {
	l.mu.Lock()

	if l.renew == nil || l.deaf || l.conn != conn {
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
		l.conn, l.retired, l.broken = nil, false, err
		if (l.renew == nil || l.deaf) && l.err == nil {
			l.err = err
		}

		l.changed.Broadcast()
	}

	l.mu.Unlock()

	_ = conn.Close()
}

// unread tells that the reader has ended. What is written goes out as long as the
// connection stands.
func (l *resumableConn) unread() {
	l.mu.Lock()
	defer l.mu.Unlock()

	if l.deaf = true; (l.conn == nil || l.retired) && l.err == nil {
		l.err = l.broken
		l.changed.Broadcast()
	}
}

// resume goes on over the next connection.
func (l *resumableConn) resume() error {
	received := l.received.Load()
	conn, position, err := l.renew(received)

	l.mu.Lock()

	switch {
	case l.err != nil:
		err = l.err
	case err != nil:
	case l.offered != nil: // a newer one has come already
		l.mu.Unlock()

		_ = conn.Close()

		return nil
	case !l.sent.Has(position):
		err = errGap
	default:
		err = l.progress(received + position)
	}

	if err == nil {
		l.conn, l.next, l.heard = conn, position, time.Time{}
		l.sent.Discard(position)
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

// progress fails if too many connections broke before they had carried anything.
func (l *resumableConn) progress(mark uint64) error {
	if mark != l.mark {
		l.mark, l.futile = mark, 0
	} else if l.futile++; l.futile >= maxFutile {
		return errFutile
	}

	return nil
}

// end closes the stream. If it stands, the other end is told why, and waits for no
// other connection. The writer calls it, or nobody else uses the stream.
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
			_, _ = conn.Write(b) // the other end finds out by itself
		}
	}

	_ = conn.Close()
}
