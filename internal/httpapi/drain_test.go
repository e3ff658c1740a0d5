package httpapi_test

import (
	"bufio"
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httptrace"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue/internal/httpapi"
	"github.com/segue-cluster/segue/internal/testkit/ports"
)

// Clients send requests on new and reused connections while servers stop. Every client that connects gets a
// response.
func TestServeDropsNothing(t *testing.T) {
	t.Parallel()

	secured := httptest.NewTLSServer(nil) // it lends its certificate
	defer secured.Close()

	client, ok := secured.Client().Transport.(*http.Transport)
	if !ok {
		t.Fatal("the client of a server has another transport")
	}

	dropsNothing(t, nil, nil)
	dropsNothing(t, &tls.Config{Certificates: secured.TLS.Certificates}, client.TLSClientConfig)
}

func dropsNothing(t *testing.T, server, client *tls.Config) {
	t.Helper()

	const (
		servers = 10
		clients = 8
	)

	addrs, err := ports.Free(servers) // clients dial a port after it is closed, so no other test may take it
	if err != nil {
		t.Fatal(err)
	}

	for i, addr := range addrs {
		ln, err := httpapi.Listen(t.Context(), addr)
		if err != nil {
			t.Fatal(err)
		}

		ctx, stop := context.WithCancel(t.Context())
		done := make(chan error, 1)

		go func() {
			done <- httpapi.Serve(ctx, ln, httpapi.ServeConfig{TLS: server, Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				_, _ = io.Copy(w, r.Body) // the client notices
			})})
		}()

		if i == 0 {
			idle, err := new(net.Dialer).DialContext(ctx, "tcp", ln.Addr().String()) // asks for nothing
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { idle.Close() })
		}

		var group sync.WaitGroup

		for i := range clients {
			group.Go(func() { askUntilRefused(t, ln.Addr().String(), client, i%2 == 0) })
		}

		<-time.After(10 * time.Millisecond) // in the middle of it
		stop()

		if err := <-done; err != nil {
			t.Errorf("Serve() = %v, want nil", err)
		}

		group.Wait()
	}
}

// stallingListener takes a second to close, as on a machine that stalls at that moment.
type stallingListener struct{ *pipes }

func (l stallingListener) Close() error {
	time.Sleep(time.Second) // simulated time

	return l.pipes.Close()
}

// Time in which the server does not run is not deducted from the wait for a request. A
// connection that stays silent delays the stop by that wait only.
func TestServeWaitsForRequestsAfterAStall(t *testing.T) {
	t.Parallel()

	synctest.Test(t, func(t *testing.T) {
		ln := &pipes{conns: make(chan net.Conn), closed: make(chan struct{})}
		ctx, stop := context.WithCancel(t.Context())
		done := make(chan error, 1)

		go func() {
			done <- httpapi.Serve(ctx, stallingListener{ln}, httpapi.ServeConfig{Handler: http.NotFoundHandler()})
		}()

		connect := func() net.Conn {
			conn, end := net.Pipe()
			ln.conns <- end

			t.Cleanup(func() { conn.Close() })

			return conn
		}
		ask := func(conn net.Conn) {
			if _, err := io.WriteString(conn, "GET / HTTP/1.1\r\nHost: x\r\n\r\n"); err != nil {
				t.Fatalf("the request was dropped: %v", err)
			}

			answerOf(t, bufio.NewReader(conn))
		}

		used, fresh := connect(), connect()
		connect() // stays silent
		ask(used)
		stop()
		<-ln.closed

		resumed := time.Now()

		time.Sleep(prompt) // simulated time: the clients act late, but within the grace period
		ask(used)
		ask(fresh)

		if err := <-done; err != nil || time.Since(resumed) > time.Second {
			t.Errorf("Serve() = %v after %v, want nil within a second", err, time.Since(resumed))
		}
	})
}

// An observedConn calls wrote after each write.
type observedConn struct {
	net.Conn

	wrote func()
}

func (c observedConn) Write(b []byte) (int, error) {
	defer c.wrote()

	return c.Conn.Write(b)
}

// prompt is the time in which a client has to send its next request, from the
// beginning of the one before: a server does not wait for slower ones.
const prompt = 50 * time.Millisecond

// askUntilRefused sends requests until the listener is closed.
func askUntilRefused(t *testing.T, addr string, secured *tls.Config, anew bool) {
	t.Helper()

	dialer := &net.Dialer{Timeout: 100 * time.Millisecond} // a closing listener drops new handshakes
	transport := &http.Transport{DisableKeepAlives: anew, TLSClientConfig: secured}
	scheme := "http://"

	if secured != nil {
		scheme = "https://"
	}

	client := &http.Client{Transport: transport}

	defer transport.CloseIdleConnections()

	var (
		buffered atomic.Bool               // the next write sends the request
		sent     atomic.Pointer[time.Time] // nil until then
	)

	transport.DialContext = func(ctx context.Context, network, addr string) (net.Conn, error) {
		conn, err := dialer.DialContext(ctx, network, addr)
		if err != nil {
			return nil, err
		}

		return observedConn{conn, func() {
			if buffered.Swap(false) {
				sent.Store(new(time.Now()))
			}
		}}, nil
	}

	ctx := httptrace.WithClientTrace(t.Context(), &httptrace.ClientTrace{
		WroteRequest: func(httptrace.WroteRequestInfo) { buffered.Store(true) },
	})

	for before := time.Now(); ; {
		sent.Store(nil)

		began := time.Now()
		if anew {
			before = began
		}

		req, err := http.NewRequestWithContext(ctx, http.MethodPost, scheme+addr, strings.NewReader("hello"))
		if err != nil {
			t.Error(err)

			return
		}

		resp, err := client.Do(req)
		if err == nil {
			var b []byte

			b, err = io.ReadAll(resp.Body)
			_ = resp.Body.Close()

			if string(b) != "hello" {
				t.Errorf("the answer is %q, %v", b, err)
			}

			before = began

			continue
		}

		sent.CompareAndSwap(nil, new(time.Now())) // the connection was closed first

		late := sent.Load().Sub(before) > prompt
		if op := new(net.OpError); !late && (!errors.As(err, &op) || op.Op != "dial") {
			t.Errorf("a request that was sent got no answer: %v", err)
		}

		return
	}
}
