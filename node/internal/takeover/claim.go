package takeover

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"os"
	"syscall"
	"time"

	"github.com/segue-cluster/segue/internal/base/clock"
	"github.com/segue-cluster/segue/internal/net/unixsocket"
)

// Timing of a takeover by a new OS process.
const (
	turnTimeout  = time.Minute            // the wait for other takeovers to finish
	yieldTimeout = 10 * time.Second       // the wait for the old process to stop accepting
	retryEvery   = 100 * time.Millisecond // the pause between two attempts
)

// controlMode denies other users access to the control socket: the unix socket at Config.Path, over which
// listeners are passed. Peer credentials are checked as well.
const controlMode = 0o600

// claim inherits the sockets of the running process, or binds the control socket if there is none.
func (s *Sockets) claim(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, turnTimeout)
	defer cancel()

	return s.awaitTurn(ctx)
}

// awaitTurn is claim without a time limit.
func (s *Sockets) awaitTurn(ctx context.Context) error {
	for {
		if done, err := s.try(ctx); done || err != nil {
			return err
		}

		if !clock.Pause(ctx, retryEvery) {
			return fmt.Errorf("the process that holds %s does not respond; it is stuck, or another takeover is in progress: %w",
				s.cfg.Path, ctx.Err())
		}
	}
}

func (s *Sockets) try(ctx context.Context) (done bool, err error) {
	conn, err := dial(ctx, s.cfg.Path)

	switch {
	case err == nil:
		return s.inherit(ctx, conn)
	case errors.Is(err, fs.ErrNotExist), errors.Is(err, syscall.ECONNREFUSED):
		return s.first(ctx)
	case ctx.Err() == nil && !errors.Is(err, syscall.EAGAIN): // EAGAIN means a full backlog, so retry
		return false, err
	}

	return false, nil
}

func dial(ctx context.Context, path string) (*net.UnixConn, error) {
	conn, err := new(net.Dialer).DialContext(ctx, "unix", path)
	if err != nil {
		return nil, fmt.Errorf("connect: %w", err)
	}

	return conn.(*net.UnixConn), nil
}

// first binds the control socket. It reports false if another new process is doing the same.
func (s *Sockets) first(ctx context.Context) (done bool, err error) {
	lock, locked, err := lockDirectory(s.cfg.Path)
	if !locked || err != nil {
		return false, err
	}

	defer func() { _ = lock.Close() }()

	ln, err := unixsocket.Listen(ctx, s.cfg.Path, controlMode)
	if errors.Is(err, syscall.EADDRINUSE) {
		return false, nil // another process bound it first
	}

	if err != nil {
		return false, err
	}

	ln.SetUnlinkOnClose(false)
	s.control = ln

	return true, nil
}

// inherit asks the old process for its sockets. It returns false and no error if that process exited or ctx ended.
func (s *Sockets) inherit(ctx context.Context, conn *net.UnixConn) (done bool, err error) {
	release := interrupt(ctx, conn)
	m, files, err := ask(conn)
	release()

	if err != nil {
		err = errors.Join(err, conn.Close())
		if lost(err) {
			err = nil
		}

		return false, err
	}

	s.older, s.note = conn, m.Note

	if err := s.adopt(m, files); err != nil {
		return false, fmt.Errorf("offer of process %d: %w", m.PID, err)
	}

	s.log.InfoContext(ctx, "taking over from an older process", "pid", m.PID, "sockets", m.Sockets)

	return true, nil
}

// ask requests a takeover and returns the old process's offer: the list of its sockets, and their descriptors.
func ask(conn *net.UnixConn) (*message, []*os.File, error) {
	if err := sameUser(conn); err != nil {
		return nil, nil, err
	}

	if err := send(conn, &message{Word: hello}); err != nil {
		return nil, nil, err
	}

	return receive(conn, offer)
}

// lost reports whether err means that the other process exited or a deadline expired.
func lost(err error) bool {
	return errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) || errors.Is(err, syscall.ECONNRESET) ||
		errors.Is(err, syscall.EPIPE) || errors.Is(err, os.ErrDeadlineExceeded)
}

// adopt takes over the descriptors of an offer. In order, they are the control socket, the service's listeners,
// and the connections to still older processes, which reclaim the sockets once those connections close.
func (s *Sockets) adopt(m *message, files []*os.File) error {
	sockets := len(m.Sockets)
	if m.Elders < 0 || len(files) != 1+sockets+m.Elders {
		return errors.Join(fmt.Errorf("got %d descriptors for %d sockets", len(files), sockets), closeAll(files))
	}

	s.elders = files[1+sockets:]

	var errs []error

	for i, f := range files[:1+sockets] {
		ln, err := fromFile(f)
		control, isUnix := ln.(*net.UnixListener)

		switch {
		case err != nil:
			errs = append(errs, err)
		case i > 0:
			s.inherited = append(s.inherited, inherited{inner: ln, asked: m.Sockets[i-1], index: i - 1})
		case isUnix:
			s.control = control
		default:
			errs = append(errs, errors.New("the first descriptor is not a unix socket"), ln.Close())
		}
	}

	return errors.Join(errs...)
}

// fromFile converts a descriptor to a listener, and closes the file.
func fromFile(f *os.File) (inner, error) {
	defer f.Close()

	return listenerOf(f)
}

// listenerOf returns a listener on a copy of a socket.
func listenerOf(f *os.File) (inner, error) {
	ln, err := net.FileListener(f)
	if err != nil {
		return nil, fmt.Errorf("%s: not a listening socket: %w", f.Name(), err)
	}

	in, ok := ln.(inner)
	if !ok {
		return nil, errors.Join(fmt.Errorf("%s: %s is neither TCP nor unix", f.Name(), ln.Addr().Network()), ln.Close())
	}

	return in, nil
}

// announceReady tells the old process, once, that this one is ready, and waits until it has stopped accepting.
func (s *Sockets) announceReady(ctx context.Context) error {
	m := message{Word: ready}

	s.mu.Lock()
	told := s.ready

	for _, l := range s.listeners {
		if l.index >= 0 && !l.isClosed() {
			m.Taken = append(m.Taken, l.index)
		}
	}
	s.mu.Unlock()

	if s.older == nil || told {
		return nil
	}

	ctx, cancel := context.WithTimeout(ctx, yieldTimeout)
	defer cancel()

	release := interrupt(ctx, s.older)
	defer release()

	err := send(s.older, &m)
	if err == nil || lost(err) { // the old process may have sent a refusal before it disconnected
		_, _, err = receive(s.older, yielded)
	}

	switch {
	case err == nil:
		s.log.InfoContext(ctx, "took over from the older process")
	case lost(err):
		s.log.WarnContext(ctx, "the older process exited or is stuck; using its sockets", "err", err)
	default:
		return fmt.Errorf("the older process keeps serving: %w", err)
	}

	return nil
}

// interrupt unblocks I/O on c when ctx ends. The returned function cancels that and clears the deadline.
func interrupt(ctx context.Context, c interface{ SetDeadline(t time.Time) error }) func() {
	done := make(chan struct{})
	stop := context.AfterFunc(ctx, func() {
		defer close(done)

		_ = c.SetDeadline(time.Unix(1, 0))
	})

	return func() {
		if !stop() {
			<-done
		}

		_ = c.SetDeadline(time.Time{})
	}
}
