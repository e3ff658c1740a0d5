package httpapi

import (
	"crypto/tls"
	"errors"
	"net"
	"os"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

const (
	maxWaiting = 4096                  // limit on the connections taken from the accept queue
	handshake  = 20 * time.Millisecond // time for a TCP handshake in progress to reach that queue
)

// drainAcceptQueue returns the connections in a listener's accept queue and shuts the socket down. The kernel would reset
// any connection still queued, so drainAcceptQueue first blocks new handshakes. A client that connects meanwhile
// retransmits after a second and is refused.
func drainAcceptQueue(ln net.Listener) []net.Conn {
	tcp, ok := ln.(*net.TCPListener)
	if !ok {
		return nil // a socket of another type may be shared with other OS processes, so leave it alone
	}

	if control(tcp, dropNewHandshakes) {
		<-time.After(handshake)
	}

	var waiting []int

	control(tcp, func(fd int) bool {
		for len(waiting) < maxWaiting {
			c, _, err := unix.Accept4(fd, unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC)
			if err == nil {
				waiting = append(waiting, c)
			} else if !errors.Is(err, unix.EINTR) && !errors.Is(err, unix.ECONNABORTED) {
				break
			}
		}

		return unix.Shutdown(fd, unix.SHUT_RD) == nil
	})

	var conns []net.Conn

	for _, fd := range waiting {
		f := os.NewFile(uintptr(fd), "connection")
		if c, err := net.FileConn(f); err == nil {
			conns = append(conns, c)
		}

		_ = f.Close()
	}

	return conns
}

// dropNewHandshakes makes a listener drop the first packet of each new connection, with
// a socket filter (socket(7), SO_ATTACH_FILTER): SYN without ACK among the flags in
// the TCP header.
func dropNewHandshakes(fd int) bool {
	filter := [...]unix.SockFilter{
		{Code: unix.BPF_LD | unix.BPF_B | unix.BPF_ABS, K: 13},
		{Code: unix.BPF_ALU | unix.BPF_AND | unix.BPF_K, K: 0x12},
		{Code: unix.BPF_JMP | unix.BPF_JEQ | unix.BPF_K, K: 0x02, Jf: 1},
		{Code: unix.BPF_RET | unix.BPF_K, K: 0},
		{Code: unix.BPF_RET | unix.BPF_K, K: 1 << 16},
	}

	return unix.SetsockoptSockFprog(fd, unix.SOL_SOCKET, unix.SO_ATTACH_FILTER,
		&unix.SockFprog{Len: uint16(len(filter)), Filter: &filter[0]}) == nil
}

// hasUnreadInput reports whether the connection has input that the server has not read yet.
func hasUnreadInput(conn net.Conn) bool {
	c, ok := socketOf(conn)

	return ok && control(c, func(fd int) bool {
		p := []unix.PollFd{{Fd: int32(fd), Events: unix.POLLIN}}
		n, err := unix.Poll(p, 0)

		return err == nil && n > 0 && p[0].Revents&unix.POLLIN != 0
	})
}

func control(c syscall.Conn, f func(fd int) bool) (is bool) {
	raw, err := c.SyscallConn()
	if err == nil {
		err = raw.Control(func(fd uintptr) { is = f(int(fd)) })
	}

	return err == nil && is
}

func socketOf(conn net.Conn) (syscall.Conn, bool) {
	if secured, ok := conn.(*tls.Conn); ok {
		conn = secured.NetConn()
	}

	c, ok := conn.(syscall.Conn)

	return c, ok
}

// DetectPeerLoss makes Linux close a TCP connection whose peer has accepted no data for the given time. A write
// deadline cannot, because small writes succeed until the send buffer is full. The connection may be nil.
func DetectPeerLoss(conn net.Conn, after time.Duration) {
	if c, ok := socketOf(conn); ok {
		control(c, func(fd int) bool {
			return unix.SetsockoptInt(fd, unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT, int(after.Milliseconds())) == nil
		})
	}
}
