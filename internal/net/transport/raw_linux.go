//go:build !race

package transport

import (
	"errors"
	"io"
	"net"
	"os"
	"sync/atomic"
	"syscall"
	"time"
	"unsafe"
)

// monitorPeriod is the time slice after which the Go runtime's monitor thread (sysmon) preempts a goroutine.
const monitorPeriod = 10 * time.Millisecond

// A rawConn reads and writes a socket with [syscall.RawSyscall], which does not notify the Go scheduler. That is
// safe because the socket never blocks. On an otherwise idle node, an ordinary [syscall.Syscall] wakes the monitor
// thread, which accounts for an eighth of the latency of a single client's call.
//
// The monitor must still run to preempt goroutines, but on an idle node it sleeps until the next timer or ordinary
// system call. So one system call in each monitorPeriod is ordinary, which wakes the monitor. That call also sets
// a timer, so that the monitor cannot go back to sleep for longer than monitorPeriod.
//
// A rawConn allows one read and one write at a time, which is all that the TLS connection on top of it needs.
type rawConn struct {
	*net.TCPConn

	raw         syscall.RawConn
	read, write transfer
	timer       *time.Timer
	armed       atomic.Bool
}

// A transfer is the current read or write. The closure attempt is created once per connection, to save
// allocations.
type transfer struct {
	attempt func(fd uintptr) (done bool)
	buffer  []byte
	n       int
	errno   syscall.Errno
}

// withRawIO returns a TCP connection as a [rawConn], and any other as it is.
func withRawIO(conn net.Conn) net.Conn {
	tcp, ok := conn.(*net.TCPConn)
	if !ok {
		return conn
	}

	raw, err := tcp.SyscallConn()
	if err != nil {
		return conn
	}

	c := &rawConn{TCPConn: tcp, raw: raw}
	c.timer = time.AfterFunc(monitorPeriod, func() { c.armed.Store(false) })
	c.read.attempt = func(fd uintptr) bool { return c.call(syscall.SYS_READ, fd, &c.read) }
	c.write.attempt = func(fd uintptr) bool { return c.call(syscall.SYS_WRITE, fd, &c.write) }

	return c
}

// call makes one system call, and reports false if the socket is not ready.
//
//nolint:gosec // the pointer is converted in the call expression, as package unsafe requires
func (c *rawConn) call(trap, fd uintptr, t *transfer) bool {
	var n uintptr

	for t.errno = syscall.EINTR; t.errno == syscall.EINTR; {
		if c.armed.Swap(true) {
			n, _, t.errno = syscall.RawSyscall(trap, fd, uintptr(unsafe.Pointer(&t.buffer[0])), uintptr(len(t.buffer)))
		} else {
			c.timer.Reset(monitorPeriod)
			n, _, t.errno = syscall.Syscall(trap, fd, uintptr(unsafe.Pointer(&t.buffer[0])), uintptr(len(t.buffer)))
		}
	}

	t.n = int(n)

	return t.errno != syscall.EAGAIN
}

// run carries out a transfer through the poller, and returns errors as package net does.
func (c *rawConn) run(op string, t *transfer, b []byte, poll func(func(uintptr) bool) error) (int, error) {
	t.buffer = b
	err := poll(t.attempt)
	t.buffer = nil

	if failed, ok := errors.AsType[*net.OpError](err); ok {
		err = failed.Err
	} else if err == nil && t.errno != 0 {
		err = os.NewSyscallError(op, t.errno)
	}

	if err != nil {
		return 0, &net.OpError{Op: op, Net: "tcp", Source: c.LocalAddr(), Addr: c.RemoteAddr(), Err: err}
	}

	return t.n, nil
}

// Read implements [net.Conn].
func (c *rawConn) Read(b []byte) (int, error) {
	if len(b) == 0 {
		return 0, nil
	}

	n, err := c.run("read", &c.read, b, c.raw.Read)
	if n == 0 && err == nil {
		return 0, io.EOF
	}

	return n, err
}

// Write implements [net.Conn].
func (c *rawConn) Write(b []byte) (written int, err error) {
	for written < len(b) && err == nil {
		var n int

		n, err = c.run("write", &c.write, b[written:], c.raw.Write)
		written += n
	}

	return written, err
}
