package httpapi

import (
	"context"
	"crypto/tls"
	"net"
	"os"
	"sync"

	"github.com/segue-cluster/segue/internal/httpapi/apiwire"
	"github.com/segue-cluster/segue/internal/net/peeruser"
)

// userKey is the context key of the function that checks the user of a connection.
type userKey struct{}

// withUserCheck prepares [checkUser] for a connection of the operating system to a listener on loopback. The mode of a unix
// socket protects it already, and a simulated network has no users.
func withUserCheck(ctx context.Context, ln net.Listener, conn net.Conn) context.Context {
	if secured, ok := conn.(*tls.Conn); ok {
		conn = secured.NetConn()
	}

	tcp, ok := conn.(*net.TCPConn)
	if !ok || !Private(ln.Addr().String()) {
		return ctx
	}

	return context.WithValue(ctx, userKey{}, sync.OnceValue(func() error { return peeruser.Check(tcp, os.Geteuid()) }))
}

// checkUser refuses a request that another user of this machine has sent.
func checkUser(ctx context.Context) error {
	check, ok := ctx.Value(userKey{}).(func() error)
	if !ok || check() == nil {
		return nil
	}

	return problem(apiwire.CodeForbidden, "%v; without a token, this listener serves only the node's user and root: connect as the "+
		"node's user, or start the node with a token (--admin-token-file or --gateway-token-file) and send it", check())
}
