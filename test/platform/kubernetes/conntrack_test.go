//go:build kubernetes && linux

package kubernetes_test

import (
	"errors"
	"fmt"
	"net"
	"os"
	"regexp"
	"sync/atomic"
	"syscall"
)

// bindAndReport returns a [net.Dialer.Control] that reports the local port, which is otherwise unknown if the dial fails.
func bindAndReport(port *atomic.Int64) func(string, string, syscall.RawConn) error {
	return func(_, _ string, conn syscall.RawConn) error {
		var bindErr error

		err := conn.Control(func(fd uintptr) {
			bindErr = syscall.Bind(int(fd), &syscall.SockaddrInet4{})

			local, _ := syscall.Getsockname(int(fd))
			if local, ok := local.(*syscall.SockaddrInet4); ok {
				port.Store(int64(local.Port))
			}
		})

		return errors.Join(err, bindErr)
	}
}

// translatedAddress returns the IP address to which the kernel has sent a connection from a local port to a Service, or "".
func translatedAddress(service string, localPort int64) string {
	ip, port, _ := net.SplitHostPort(service)
	table, _ := os.ReadFile("/proc/net/nf_conntrack")

	entry := regexp.MustCompile(fmt.Sprintf(`dst=%s sport=%d dport=%s .*?src=(\S+)`, regexp.QuoteMeta(ip), localPort, port)).FindSubmatch(table)
	if entry == nil {
		return ""
	}

	return string(entry[1])
}
