package node_test

import (
	"context"
	"crypto/tls"
	"io"
	"net"
	"net/http"
	"strconv"
	"testing"

	"github.com/segue-cluster/segue/internal/testkit/testcluster"
	"github.com/segue-cluster/segue/node"
)

// A server beside the node answers what it was asked before the stop, and what the
// request calls is there until then.
func TestServeBesideTheNode(t *testing.T) {
	t.Parallel()

	n, err := node.New(local(node.Config{CookieFile: testcluster.NewCookieFile(t), Kinds: []node.Kind{counterKind()}}))
	if err != nil {
		t.Fatal(err)
	}

	var (
		ctx, stop = context.WithCancel(t.Context())
		at        = make(chan string, 1)
		asked     = make(chan struct{})
		ended     = make(chan error, 1)
	)

	server := &http.Server{
		Addr:        "127.0.0.1:0",
		BaseContext: func(ln net.Listener) context.Context { at <- ln.Addr().String(); return context.Background() },
		Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			close(asked)
			<-ctx.Done()

			c, err := node.Call[sum](r.Context(), n, "counter/a", add{2})
			if err != nil {
				http.Error(w, err.Error(), http.StatusInternalServerError)
			}

			_, _ = io.WriteString(w, strconv.FormatInt(c.N, 10))
		}),
	}

	go func() { ended <- n.Serve(ctx, server) }()
	go func() { <-asked; stop() }()

	req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+<-at, nil)
	if err != nil {
		t.Fatal(err)
	}

	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()

	if b, err := io.ReadAll(resp.Body); err != nil || string(b) != "2" {
		t.Errorf("the answer is %q, %v, want 2", b, err)
	}

	if err := <-ended; err != nil {
		t.Errorf("Serve() = %v, want nil", err)
	}
}

// A server that fails ends the node.
func TestServeWhatCannot(t *testing.T) {
	t.Parallel()

	n, err := node.New(local(node.Config{CookieFile: testcluster.NewCookieFile(t), Kinds: []node.Kind{counterKind()}}))
	if err != nil {
		t.Fatal(err)
	}

	server := &http.Server{Addr: "127.0.0.1:0", TLSConfig: &tls.Config{MinVersion: tls.VersionTLS13}} // without a certificate
	says(t, n.Serve(t.Context(), server), "server at 127.0.0.1:0: ")
}

// Clients of the gateway and of the application's server share what open files the node
// leaves to them. Probes need none of that.
func TestClientsDoNotShutOutProbes(t *testing.T) {
	t.Parallel()

	const loopback = "127.0.0.1:0"

	n, err := node.New(local(node.Config{CookieFile: testcluster.NewCookieFile(t), Ops: loopback, Gateway: loopback, Kinds: []node.Kind{counterKind()}}))
	if err != nil {
		t.Fatal(err)
	}

	var (
		lobby     = node.LimitClients(n, 2) // one connection
		ctx, stop = context.WithCancel(t.Context())
		at        = make(chan string, 1)
		ended     = make(chan error, 1)
	)

	server := &http.Server{
		Addr:        loopback,
		BaseContext: func(ln net.Listener) context.Context { at <- ln.Addr().String(); return context.Background() },
		Handler:     http.NotFoundHandler(),
	}

	go func() { ended <- n.Serve(ctx, server) }()

	for _, addr := range [...]string{<-at, n.Addrs().Gateway} {
		conn, err := new(net.Dialer).DialContext(t.Context(), "tcp", addr)
		if err != nil {
			t.Fatal(err)
		}

		t.Cleanup(func() { _ = conn.Close() })
	}

	c := newLoopbackNodes(t)
	c.Await("one of two clients waits", lobby.Waiting)
	c.Await("the probe is answered", func() bool {
		resp, err := http.Get("http://" + n.Addrs().Ops + "/livez") //nolint:noctx // the test has a timeout

		return err == nil && resp.Body.Close() == nil && resp.StatusCode == http.StatusOK && lobby.Waiting()
	})
	stop()

	if err := <-ended; err != nil {
		t.Errorf("Serve() = %v, want nil", err)
	}
}
