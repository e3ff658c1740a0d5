package httpapi

import (
	"context"
	"fmt"
	"net"
	"strings"

	"github.com/segue-cluster/segue/internal/httpapi/apiwire"
	"github.com/segue-cluster/segue/internal/net/unixsocket"
)

// socketMode lets the owner and the group of a unix socket talk to it.
const socketMode = 0o660

// Listen binds addr: host:port, or unix:// and the absolute path of a socket. The socket is created with mode 0660
// and removed when the listener closes. A stale socket from a crash is replaced. A socket in use, or any other
// file, is left alone and causes an error.
func Listen(ctx context.Context, addr string) (net.Listener, error) {
	path, unix := strings.CutPrefix(addr, apiwire.UnixPrefix)
	if !unix {
		if _, _, err := net.SplitHostPort(addr); err != nil {
			return nil, fmt.Errorf("address %q is neither host:port nor unix:///path: %w", addr, err)
		}

		var lc net.ListenConfig
		lc.SetMultipathTCP(false) // MPTCP does not support the socket filter that drainAcceptQueue needs

		ln, err := lc.Listen(ctx, "tcp", addr)
		if err != nil {
			return nil, fmt.Errorf("listen: %w", err)
		}

		return ln, nil
	}

	if !strings.HasPrefix(path, "/") {
		return nil, fmt.Errorf("address %q: the socket path must be absolute, such as unix:///run/segue/admin.sock", addr)
	}

	ln, err := unixsocket.Listen(ctx, path, socketMode)
	if err != nil {
		return nil, err
	}

	return ln, nil
}

// Private reports whether only this machine reaches addr, an address as
// [Listen] takes it: a unix socket, or a port of a loopback address.
func Private(addr string) bool {
	if strings.HasPrefix(addr, apiwire.UnixPrefix) {
		return true
	}

	host, _, err := net.SplitHostPort(addr)
	if err != nil {
		return false
	}

	ip := net.ParseIP(host)

	return host == "localhost" || (ip != nil && ip.IsLoopback())
}
