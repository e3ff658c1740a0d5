package takeover

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"slices"
	"syscall"
	"time"

	"github.com/segue-cluster/segue/internal/base/clock"
)

// greetTimeout is how long a new OS process may take to send its request (hello) and to read the reply that
// carries the sockets (the offer).
const greetTimeout = 5 * time.Second

// standBy waits until no newer process is running. It reports false if ctx ended first.
func (s *Sockets) standBy(ctx context.Context) bool {
	s.mu.Lock()
	newer := s.newer
	s.mu.Unlock()

	if newer == nil {
		return ctx.Err() == nil
	}

	release := interrupt(ctx, newer)
	defer release()

	_, _ = io.Copy(io.Discard, newer) // EOF and errors both end the wait
	if ctx.Err() != nil {
		return false
	}

	s.mu.Lock()
	s.newer = nil
	s.mu.Unlock()

	_ = newer.Close()
	s.log.InfoContext(ctx, "the newer process exited; reclaiming the sockets")

	return true
}

// giveBack lets a waiting older process reclaim the sockets before this process exits. If there is none, this
// process keeps accepting.
func (s *Sockets) giveBack(ctx context.Context) {
	if !s.Older() {
		return
	}

	ctx = context.WithoutCancel(ctx)

	s.mu.Lock()
	listeners := slices.Clone(s.listeners)
	s.mu.Unlock()

	for _, l := range listeners {
		if l.index >= 0 {
			l.pause()
			l.settle(ctx)
		}
	}

	s.mu.Lock()
	_ = s.forgetOlder() // closing the connections tells the older process to resume
	s.mu.Unlock()

	s.log.InfoContext(ctx, "returned the sockets to an older process")
}

// forgetOlder closes the connections to older processes. The caller holds mu.
func (s *Sockets) forgetOlder() error {
	err := closeAll(s.elders)
	s.elders = nil

	if s.older != nil {
		err = errors.Join(err, ignoreClosed(s.older.Close()))
	}

	return err
}

func ignoreClosed(err error) error {
	if errors.Is(err, net.ErrClosed) {
		return nil
	}

	return err
}

// serve handles takeover attempts one at a time, until one succeeds or ctx is done.
func (s *Sockets) serve(ctx context.Context) error {
	for {
		conn, err := s.accept(ctx)

		switch {
		case ctx.Err() != nil:
			if conn != nil {
				_ = conn.Close()
			}

			return nil
		case errors.Is(err, net.ErrClosed):
			return fmt.Errorf("takeover: %w", err)
		case err != nil:
			s.log.WarnContext(ctx, "failed to accept a takeover connection", "err", err)
			clock.Pause(ctx, retryEvery)
		case s.yield(ctx, conn):
			return nil
		}
	}
}

func (s *Sockets) accept(ctx context.Context) (*net.UnixConn, error) {
	release := interrupt(ctx, s.control)
	defer release()

	return s.control.AcceptUnix()
}

// yield lets one new process take over, and reports whether it did.
func (s *Sockets) yield(ctx context.Context, conn *net.UnixConn) bool {
	err := s.handOver(ctx, conn)
	if err == nil {
		s.mu.Lock()
		s.newer = conn
		s.mu.Unlock()

		return true
	}

	if lost(err) {
		s.log.InfoContext(ctx, "a new process exited before taking over", "err", err)
	} else {
		s.log.WarnContext(ctx, "refused a takeover", "err", err)

		_ = conn.SetWriteDeadline(time.Now().Add(greetTimeout))
		_ = send(conn, &message{Word: refused, Why: err.Error()}) // best effort: the peer may not be reading
	}

	_ = conn.Close()

	return false
}

// handOver sends the offer, waits until the new process is ready, and stops accepting on the sockets that it took.
func (s *Sockets) handOver(ctx context.Context, conn *net.UnixConn) error {
	offered, err := s.greet(ctx, conn)
	if err != nil {
		return err
	}

	m, err := s.awaitReady(ctx, conn)
	if err != nil {
		return err
	}

	taken := make([]*listener, len(m.Taken))

	for i, index := range m.Taken {
		if index < 0 || index >= len(offered) {
			return fmt.Errorf("the new process acknowledged socket %d of %d", index, len(offered))
		}

		taken[i] = offered[index]
	}

	for _, l := range taken {
		l.pause()
	}

	if err := send(conn, &message{Word: yielded}); err != nil {
		for _, l := range taken {
			l.resume()
		}

		return err
	}

	for _, l := range taken {
		l.settle(ctx)
	}

	s.log.InfoContext(ctx, "a newer process took over", "pid", m.PID, "sockets", len(taken))

	return nil
}

// greet answers a new process's hello with the sockets of this process.
func (s *Sockets) greet(ctx context.Context, conn *net.UnixConn) ([]*listener, error) {
	if err := sameUser(conn); err != nil {
		return nil, err
	}

	ctx, cancel := context.WithTimeout(ctx, greetTimeout)
	defer cancel()

	release := interrupt(ctx, conn)
	defer release()

	if _, _, err := receive(conn, hello); err != nil {
		return nil, err
	}

	m := message{Word: offer}
	if s.cfg.Note != nil {
		m.Note = s.cfg.Note()
	}

	if len(m.Note) > MaxNote {
		return nil, fmt.Errorf("the takeover note has %d bytes, at most %d are allowed", len(m.Note), MaxNote)
	}

	control, err := duplicate(s.control)
	if err != nil {
		return nil, err
	}

	fds := []int{control}
	defer func() { closeFDs(fds) }()

	var offered []*listener

	s.mu.Lock()
	for _, l := range s.listeners {
		if fd, err := duplicate(l); err == nil { // an error means that the listener was closed
			fds = append(fds, fd)
			offered = append(offered, l)
			m.Sockets = append(m.Sockets, l.asked)
		}
	}
	s.mu.Unlock()

	for _, c := range s.living() {
		if fd, err := duplicate(c); err == nil {
			fds = append(fds, fd)
			m.Elders++
		}
	}

	if m.Elders > maxElders {
		return nil, fmt.Errorf("%d older processes are still running, at most %d are allowed: stop some of them", m.Elders, maxElders)
	}

	return offered, send(conn, &m, fds...)
}

// living returns the connections to older processes that are still running, and drops the others.
func (s *Sockets) living() []syscall.Conn {
	s.mu.Lock()
	defer s.mu.Unlock()

	s.elders = slices.DeleteFunc(s.elders, func(f *os.File) bool { return ended(f) && f.Close() == nil })

	var all []syscall.Conn
	if s.older != nil && !ended(s.older) {
		all = append(all, s.older)
	}

	for _, f := range s.elders {
		all = append(all, f)
	}

	return all
}

// awaitReady waits up to Config.ReadyTimeout for the new process to send ready.
func (s *Sockets) awaitReady(ctx context.Context, conn *net.UnixConn) (*message, error) {
	limited, cancel := context.WithTimeout(ctx, s.cfg.ReadyTimeout)
	defer cancel()

	release := interrupt(limited, conn)
	defer release()

	m, _, err := receive(conn, ready)
	if err != nil && limited.Err() != nil && ctx.Err() == nil {
		return nil, fmt.Errorf("the new process was not ready within %v", s.cfg.ReadyTimeout)
	}

	return m, err
}
