package takeover

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"sync"
	"syscall"
	"time"

	"github.com/segue-cluster/segue/internal/base/clock"
	"github.com/segue-cluster/segue/internal/net/unixsocket"
)

// inner is a [net.TCPListener] or a [net.UnixListener].
type inner interface {
	net.Listener
	syscall.Conn
	SetDeadline(t time.Time) error
}

// socketMode lets the owner and the group of a unix socket talk to the service.
const socketMode = 0o660

// The timeout and polling interval of [listener.settle].
const (
	settleTimeout = time.Second
	settleEvery   = time.Millisecond
)

// A listener is a socket that can be paused. While it is paused, Accept blocks, and connections stay in the
// kernel's backlog for another process.
type listener struct {
	inner

	asked string // the network and address passed to Listen
	index int    // position among the sockets inherited from the old OS process, or -1

	mu        sync.Mutex    // guards the fields below
	open      bool          // false while paused
	turned    chan struct{} // closed and replaced on pause, resume and Close
	closed    bool
	accepting int // callers that got past the pause check and have not called Accept again
}

func newListener(in inherited, asked string) *listener {
	return &listener{inner: in.inner, asked: asked, index: in.index, open: in.index < 0, turned: make(chan struct{})}
}

// Accept implements [net.Listener].
func (l *listener) Accept() (net.Conn, error) {
	for {
		if err := l.pass(); err != nil {
			return nil, err
		}

		conn, err := l.inner.Accept()
		if err == nil || !errors.Is(err, os.ErrDeadlineExceeded) {
			return conn, err
		}
	}
}

// Close implements [net.Listener].
func (l *listener) Close() error {
	l.mu.Lock()
	l.closed = true
	l.signal()
	l.mu.Unlock()

	return l.inner.Close()
}

func (l *listener) isClosed() bool {
	l.mu.Lock()
	defer l.mu.Unlock()

	return l.closed
}

// signal wakes the goroutines that are blocked in pass. The caller holds mu.
func (l *listener) signal() {
	close(l.turned)
	l.turned = make(chan struct{})
}

// pass blocks while the listener is paused.
func (l *listener) pass() error {
	l.mu.Lock()
	defer l.mu.Unlock()

	l.accepting = max(l.accepting-1, 0)

	for !l.open && !l.closed {
		turned := l.turned

		l.mu.Unlock()
		<-turned
		l.mu.Lock()
	}

	if l.closed {
		return &net.OpError{Op: "accept", Net: l.Addr().Network(), Addr: l.Addr(), Err: net.ErrClosed}
	}

	l.accepting++

	return nil
}

// resume lets Accept return connections.
func (l *listener) resume() { l.turn(true, time.Time{}) }

// pause makes Accept block, and interrupts a pending accept on the socket.
func (l *listener) pause() { l.turn(false, time.Unix(1, 0)) }

func (l *listener) turn(open bool, deadline time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()

	_ = l.SetDeadline(deadline)
	l.open = open
	l.signal()
}

// settle waits until the server has called Accept again on the paused listener. By then it has registered every
// accepted connection, so its shutdown cannot miss one.
func (l *listener) settle(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, settleTimeout)
	defer cancel()

	for l.busy() && clock.Pause(ctx, settleEvery) {
	}
}

func (l *listener) busy() bool {
	l.mu.Lock()
	defer l.mu.Unlock()

	return l.accepting > 0 && !l.closed
}

// bind makes a new socket.
func bind(ctx context.Context, network, addr string) (inner, error) {
	if network == "unix" {
		ln, err := unixsocket.Listen(ctx, addr, socketMode)
		if err != nil {
			return nil, err
		}

		ln.SetUnlinkOnClose(false) // after a takeover, another process still listens on this path

		return ln, nil
	}

	ln, err := new(net.ListenConfig).Listen(ctx, network, addr)
	if err != nil {
		return nil, fmt.Errorf("listen: %w", err)
	}

	tcp, ok := ln.(*net.TCPListener)
	if !ok {
		return nil, errors.Join(fmt.Errorf("unsupported network %q: want tcp, tcp4, tcp6 or unix", network), ln.Close())
	}

	return tcp, nil
}

// listensOn reports whether a socket bound to bound satisfies a request for addr. Host names are not resolved.
func listensOn(bound net.Addr, network, addr string) bool {
	if bound.Network() == "unix" || network == "unix" {
		return bound.Network() == network && bound.String() == addr
	}

	tcp, ok := bound.(*net.TCPAddr)
	host, port, err := net.SplitHostPort(addr)

	if !ok || err != nil || port != fmt.Sprint(tcp.Port) {
		return false
	}

	ip := net.ParseIP(host)

	return (ip != nil && ip.Equal(tcp.IP)) || ((host == "" || ip.IsUnspecified()) && tcp.IP.IsUnspecified())
}
