package h2link

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"time"

	"github.com/segue-cluster/segue/node/internal/release/traffic/link"
)

// relay is [io.Copy] with a small buffer, because an idle connection holds two on each node.
func relay(to io.Writer, from io.Reader) (int64, error) {
	return io.CopyBuffer(struct{ io.Writer }{to}, struct{ io.Reader }{from}, make([]byte, 2<<10))
}

// A streamConn is a hijacked connection on a stream of a link. Each direction goes through a [net.Pipe], whose deadlines
// behave like a socket's. An expired deadline on the stream itself would end the stream, even while it is idle.
type streamConn struct {
	in, out       net.Conn
	local, remote net.Addr
	sent          chan struct{} // closed when the stream is no longer written to
}

func newStreamConn(w http.ResponseWriter, carrier, request *http.Request) *streamConn {
	stream := http.NewResponseController(w)
	_ = stream.SetReadDeadline(time.Time{})
	_ = stream.SetWriteDeadline(time.Time{})

	in, fromClient := net.Pipe()
	out, toClient := net.Pipe()
	c := &streamConn{in: in, out: out, remote: link.AddrOf(request.RemoteAddr), sent: make(chan struct{})}
	c.local, _ = request.Context().Value(http.LocalAddrContextKey).(net.Addr)

	context.AfterFunc(carrier.Context(), func() {
		_ = fromClient.Close()
		_ = toClient.Close()
	})

	go func() {
		defer fromClient.Close()

		_, _ = relay(fromClient, carrier.Body)
	}()

	go func() {
		defer close(c.sent)
		defer toClient.Close()

		_, _ = relay(flushingWriter{w}, toClient)
	}()

	return c
}

// wait returns when either side has closed the connection, and the output has been sent.
func (c *streamConn) wait() { <-c.sent }

// Read implements [net.Conn].
func (c *streamConn) Read(p []byte) (int, error) { return asSocket(c.in.Read(p)) }

// Write implements [net.Conn].
func (c *streamConn) Write(p []byte) (int, error) { return asSocket(c.out.Write(p)) }

func asSocket(n int, err error) (int, error) {
	if errors.Is(err, io.ErrClosedPipe) {
		return n, net.ErrClosed
	}

	return n, err
}

// Close implements [net.Conn].
func (c *streamConn) Close() error { return errors.Join(c.in.Close(), c.out.Close()) }

// LocalAddr implements [net.Conn].
func (c *streamConn) LocalAddr() net.Addr { return c.local }

// RemoteAddr implements [net.Conn].
func (c *streamConn) RemoteAddr() net.Addr { return c.remote }

// SetDeadline implements [net.Conn].
func (c *streamConn) SetDeadline(t time.Time) error {
	return errors.Join(c.SetReadDeadline(t), c.SetWriteDeadline(t))
}

// SetReadDeadline implements [net.Conn].
func (c *streamConn) SetReadDeadline(t time.Time) error {
	_ = c.in.SetReadDeadline(t) // fails after the end of the input, unlike on a socket

	return nil
}

// SetWriteDeadline implements [net.Conn].
func (c *streamConn) SetWriteDeadline(t time.Time) error { return c.out.SetWriteDeadline(t) }

type flushingWriter struct{ w http.ResponseWriter }

// Write implements [io.Writer].
func (f flushingWriter) Write(p []byte) (int, error) {
	n, err := f.w.Write(p)
	if err != nil {
		return n, err
	}

	return n, http.NewResponseController(f.w).Flush()
}
