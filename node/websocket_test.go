package node_test

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/coder/websocket"

	"github.com/segue-cluster/segue/internal/testkit/memnet"
	"github.com/segue-cluster/segue/internal/testkit/testcluster"
	"github.com/segue-cluster/segue/node"
)

// Handlers that take a while to react to either notice still reach their process and close
// cleanly. One that ignores the stop is disconnected.
func TestServeLetsWebSocketsClose(t *testing.T) {
	t.Parallel()

	synctest.Test(t, func(t *testing.T) {
		host := memnet.New().Host("10.0.0.1")

		n, err := node.New(local(node.Config{
			CookieFile: testcluster.NewCookieFile(t), Kinds: []node.Kind{counterKind()}, Network: host, Clock: func() int64 { return time.Now().UnixNano() },
			Bind: host.IP() + ":7946", Data: host.IP() + ":7947",
		}))
		if err != nil {
			t.Fatal(err)
		}

		shutdown := make(chan struct{})
		server := &http.Server{Addr: host.IP() + ":80", Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			conn, _ := websocket.Accept(w, r, nil)
			ctx := conn.CloseRead(r.Context())
			notices := map[string]<-chan struct{}{"/stopping": node.Stopping(ctx), "/hook": shutdown}

			select {
			case <-notices[r.URL.Path]:
				time.Sleep(3 * time.Second)

				got, err := node.Call[sum](ctx, n, "counter"+r.URL.Path, add{2})
				conn.Close(websocket.StatusServiceRestart, fmt.Sprint(got.N, err))
			case <-ctx.Done():
			}
		})}
		server.RegisterOnShutdown(func() { close(shutdown) })

		ctx, stop := context.WithCancel(t.Context())
		served := make(chan error, 1)

		go func() { served <- n.Serve(ctx, server) }()

		time.Sleep(5 * time.Second)

		client := &http.Client{Transport: &http.Transport{
			DialContext: func(ctx context.Context, _, addr string) (net.Conn, error) { return host.Dial(ctx, addr) },
		}}

		const clean = `StatusServiceRestart and reason = "2 <nil>"`

		for path, want := range map[string]string{"/stopping": clean, "/hook": clean, "/ignore": "EOF"} {
			conn, _, err := websocket.Dial(ctx, "ws://"+server.Addr+path, &websocket.DialOptions{HTTPClient: client})
			if err != nil {
				t.Fatal(err)
			}

			go func() {
				defer conn.CloseNow()

				if _, _, err := conn.Read(t.Context()); err == nil || !strings.Contains(err.Error(), want) {
					t.Errorf("%s ended with %v, want %s", path, err, want)
				}
			}()
		}

		stop()

		if err := <-served; err != nil {
			t.Errorf("Serve() = %v, want nil", err)
		}

		time.Sleep(time.Minute) // memberlist's goroutines outlive the node
	})
}
