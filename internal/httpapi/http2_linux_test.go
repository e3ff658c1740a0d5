package httpapi_test

import (
	"context"
	"crypto/tls"
	"io"
	"iter"
	"net"
	"net/http"
	"net/http/httptest"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/segue-cluster/segue/internal/httpapi"
)

type quietStreams struct{}

func (quietStreams) Follow(ctx context.Context, _ *httpapi.FollowRequest) (iter.Seq2[[][]byte, error], error) {
	return func(func([][]byte, error) bool) { <-ctx.Done() }, nil
}

// Streams share one connection, which has a timeout for a lost peer, and end cleanly at a stop.
func TestStreamsOverHTTP2(t *testing.T) {
	t.Parallel()

	const streams = 8

	secured := httptest.NewUnstartedServer(nil) // only its certificate and client are used
	secured.EnableHTTP2 = true
	secured.StartTLS()

	defer secured.Close()

	conns, closing := make(chan net.Conn, streams), make(chan struct{})
	base, stop := server(t, httpapi.ServeConfig{
		Handler: httpapi.Gateway(nil, httpapi.Options{Streams: quietStreams{}, Closing: closing}), HTTP2: true,
		TLS: &tls.Config{GetCertificate: func(hello *tls.ClientHelloInfo) (*tls.Certificate, error) {
			conns <- hello.Conn

			return &secured.TLS.Certificates[0], nil
		}},
	})

	var bodies []io.Reader

	for range streams {
		r, _ := http.NewRequestWithContext(t.Context(), http.MethodGet, base+"/v1/streams/room/a/log", http.NoBody)
		r.URL.Scheme = "https"
		r.Header.Set("Accept", "text/event-stream")

		resp, err := secured.Client().Do(r)
		if err != nil || resp.StatusCode != http.StatusOK || len(conns) != 1 {
			t.Fatalf("got %+v, %v over %d connections, want one", resp, err, len(conns))
		}

		bodies = append(bodies, resp.Body)
	}

	raw, _ := (<-conns).(*net.TCPConn).SyscallConn()
	raw.Control(func(fd uintptr) {
		if ms, err := unix.GetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT); ms != 10_000 {
			t.Errorf("TCP_USER_TIMEOUT = %d ms, %v, want 10 s", ms, err)
		}
	})

	close(closing)

	if err := stop(); err != nil {
		t.Error(err)
	}

	if _, err := io.ReadAll(io.MultiReader(bodies...)); err != nil {
		t.Errorf("a stream was aborted: %v", err)
	}
}
