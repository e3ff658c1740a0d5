package handoff

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync"
	"syscall"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff/internal/frame"
	"github.com/segue-cluster/segue/handoff/internal/protocol"
	"github.com/segue-cluster/segue/internal/base/clock"
	"github.com/segue-cluster/segue/internal/wire"
)

const (
	// The time between two tries to resume a stream.
	redialPause = 10 * time.Millisecond
	// The number of consecutive connections that may break without carrying any data, unless a mirror depends on the stream.
	maxEmptyConns = 10
)

var (
	errRefused    = errors.New("the target abandoned the stream")
	errNoProgress = errors.New("the connection keeps failing")
	errDeserted   = errors.New("the source did not reconnect")
)

// A renewal replaces the broken connection of a stream. It takes the number of bytes received, and returns a new connection and
// the number of bytes that the peer has received.
type renewal func(received uint64) (net.Conn, uint64, error)

// resumable lets a stream survive a broken connection.
func (s *stream) resumable(ctx context.Context, l *resumableConn, renew renewal) {
	var (
		mark  uint64    // total bytes received by both ends when the last connection began
		empty int       // consecutive connections that broke without carrying data
		since time.Time // when those reached the limit
	)

	l.session = s.far.session
	l.renewed = func() { s.sendRaw(l.ping()) }
	l.renew = func(received uint64) (net.Conn, uint64, error) {
		s.far.interrupted(l.lastBreak())

		if empty >= maxEmptyConns {
			if err := s.far.giveUp(ctx, time.Since(since), errNoProgress); err != nil {
				return nil, 0, err
			}

			clock.Pause(ctx, blamePause)
		}

		conn, position, err := renew(received)
		if err != nil {
			return nil, 0, err
		}

		empty++
		if received+position != mark {
			mark, empty = received+position, 0
		}

		if empty == maxEmptyConns {
			since = time.Now()
		}

		s.far.interrupted(nil)

		return conn, position, nil
	}

	s.line.Store(l)
}

// redial reconnects the source's stream. It fails at once if the target has abandoned the stream or refuses the
// connection.
func (x *session) redial(ctx context.Context, received uint64) (net.Conn, uint64, error) {
	ctx, stop := x.stream.far.whileAwaited(ctx, x.d.cfg.Resume, context.DeadlineExceeded)
	defer stop()

	for {
		conn, position, err := x.dialAgain(ctx, received)

		switch {
		case err == nil:
			x.d.cfg.Logger.InfoContext(ctx, "session resumed its stream", "session", x.id, "to", x.to.Node)

			if x.d.cfg.Trace.Resumed != nil {
				x.d.cfg.Trace.Resumed()
			}

			return conn, position, nil
		case errors.Is(err, errRefused), errors.Is(err, syscall.ECONNREFUSED), !clock.Pause(ctx, redialPause):
			return nil, 0, err
		}
	}
}

func (x *session) dialAgain(ctx context.Context, received uint64) (net.Conn, uint64, error) {
	ctx, cancel := context.WithTimeout(ctx, x.d.cfg.OpenTimeout)
	defer cancel()

	conn, err := x.d.cfg.Dial(ctx, x.to.Node)
	if err != nil {
		return nil, 0, fmt.Errorf("dial: %w", err)
	}

	stop := context.AfterFunc(ctx, func() { _ = conn.Close() })

	answer, err := introduce(conn, frame.ResumeBody{Session: x.id, Received: received})
	if !stop() {
		err = context.Cause(ctx)
	} else if err == nil && answer.Refused != "" {
		err = fmt.Errorf("%w: %s", errRefused, answer.Refused)
	}

	if err != nil {
		_ = conn.Close()

		return nil, 0, err
	}

	return conn, answer.Received, nil
}

// introduce tells the target which stream a new connection continues, and returns the answer. It does not read
// past the answer, because the following bytes belong to the stream.
func introduce(conn net.Conn, b frame.ResumeBody) (frame.ResumeBody, error) {
	if err := writeResume(b, conn); err != nil {
		return frame.ResumeBody{}, err
	}

	t, payload, err := wire.ReadOne(conn)
	if err != nil {
		return frame.ResumeBody{}, fmt.Errorf("response to RESUME: %w", err)
	}

	if t != wire.Resume {
		return frame.ResumeBody{}, fmt.Errorf("the target responded to RESUME with %s: %w", t, segue.ErrUnsupported)
	}

	return frame.DecodeBody[frame.ResumeBody](t, payload)
}

func writeResume(b frame.ResumeBody, conn net.Conn) error {
	encoded, err := frame.AppendBody(nil, wire.Resume, &b)
	if err != nil {
		return err
	}

	if _, err := conn.Write(encoded); err != nil {
		return fmt.Errorf("resume: %w", err)
	}

	return nil
}

// resumeOffer is a connection with which a source wants to resume a stream.
type resumeOffer struct {
	net.Conn

	received uint64 // bytes that the source has received
	once     sync.Once
	closed   chan struct{}
}

// Close implements [net.Conn].
func (o *resumeOffer) Close() error {
	err := o.Conn.Close()
	o.once.Do(func() { close(o.closed) })

	return err
}

// take answers an offer. It reports whether the connection is usable: the lost bytes are still buffered (whole),
// and the answer was sent.
func (o *resumeOffer) take(answer frame.ResumeBody, whole bool, limit time.Duration) bool {
	if !whole {
		answer.Refused = errGap.Error()
	}

	err := o.SetDeadline(time.Now().Add(limit))
	if err == nil {
		err = writeResume(answer, o)
	}

	if err == nil && whole {
		return true
	}

	_ = o.Close()

	return false
}

// resume passes a new connection to its stream, and returns when the stream has closed it.
func (d *Driver) resume(ctx context.Context, conn net.Conn, peer segue.NodeID, payload []byte) error {
	b, err := frame.DecodeBody[frame.ResumeBody](wire.Resume, payload)
	if err != nil {
		return err
	}

	o := &resumeOffer{Conn: conn, received: b.Received, closed: make(chan struct{})}

	if l := d.connOf(peer, b.Session); l == nil || !l.take(o) {
		return writeResume(frame.ResumeBody{Session: b.Session, Refused: "there is no such stream"}, conn)
	}

	select {
	case <-o.closed:
	case <-ctx.Done():
	}

	return nil
}

// connOf finds the target's end of the stream of a session.
func (d *Driver) connOf(peer segue.NodeID, id segue.SessionID) *resumableConn {
	d.mu.Lock()
	defer d.mu.Unlock()

	for st := range d.served {
		if st.source == nil && st.far.peer.Node == peer && st.far.session == id {
			return st.line.Load()
		}
	}

	return nil
}

// take queues a connection to replace the current one, which the source has abandoned. It reports false if the
// stream has ended.
func (l *resumableConn) take(o *resumeOffer) bool {
	l.mu.Lock()

	if l.err != nil {
		l.mu.Unlock()

		return false
	}

	former, conn := l.offered, l.conn
	l.offered = o
	l.mu.Unlock()

	if former != nil {
		_ = former.Close()
	}

	if conn != nil {
		l.retire(conn, errors.New("the source opened a newer connection"))
	}

	select {
	case l.offerReady <- struct{}{}:
	default:
	}

	return true
}

// await waits at the target for the source to reconnect. It allows at least twice [Config].Resume, because the source may
// notice the break later.
func (d *Driver) await(ctx context.Context, st *stream, l *resumableConn, received uint64) (net.Conn, uint64, error) {
	ctx, stop := st.far.whileAwaited(ctx, 2*d.cfg.Resume, errDeserted)
	defer stop()

	var asks sync.WaitGroup
	defer asks.Wait()

	ctx, giveUp := context.WithCancelCause(ctx)
	defer giveUp(nil)

	// Writes or a takeover wait for the source. Dial it, and stop waiting at once if its port is closed.
	if st.awaitsConfirm() || st.far.stake() != protocol.NoStake {
		asks.Go(func() {
			conn, err := d.cfg.Dial(ctx, st.far.peer.Node)
			if err == nil {
				_ = conn.Close()
			} else if errors.Is(err, syscall.ECONNREFUSED) {
				giveUp(err)
			}
		})
	}

	for {
		l.mu.Lock()
		o := l.offered
		l.offered = nil
		whole := o == nil || l.sent.Has(o.received)
		l.mu.Unlock()

		if o != nil && o.take(frame.ResumeBody{Session: l.session, Received: received}, whole, d.cfg.Resume) {
			return o, o.received, nil
		}

		if !whole {
			return nil, 0, errGap
		}

		select {
		case <-l.offerReady:
		case <-l.over:
			return nil, 0, net.ErrClosed
		case <-ctx.Done():
			return nil, 0, context.Cause(ctx)
		}
	}
}
