package link_test

import (
	"context"
	"net"
	"net/http"
	"net/http/httptest"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue/node/internal/release/traffic/link"
	"github.com/segue-cluster/segue/node/internal/release/traffic/mux"
)

type plainHost struct {
	link.Host

	handler http.HandlerFunc
}

func (h plainHost) ServeHTTP(w http.ResponseWriter, r *http.Request) { h.handler(w, r) }

func (plainHost) Context(string) context.Context { return context.Background() }

func (plainHost) Server() *http.Server { return new(http.Server) }

// A slowConn takes a second for each write, so that a handler runs before a signal that follows its request.
type slowConn struct{ net.Conn }

func (c slowConn) Write(p []byte) (int, error) {
	time.Sleep(time.Second)

	return c.Conn.Write(p)
}

func TestCanceledRequestStartsCanceled(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		near, far := net.Pipe()
		budget := &mux.Budget{Bytes: func() int { return 1 << 20 }}
		seen := make(chan error, 1)

		go link.Serve(t.Context(), far, budget, plainHost{handler: func(_ http.ResponseWriter, r *http.Request) { seen <- r.Context().Err() }})

		sender := link.NewSender(slowConn{near}, budget)
		defer time.Sleep(time.Minute) // for the last write
		defer sender.Close()

		ctx, cancel := context.WithCancel(t.Context())
		cancel()

		r := httptest.NewRequestWithContext(ctx, http.MethodGet, "/", http.NoBody)
		if _, err := sender.Pass(httptest.NewRecorder(), r, link.Cohort{Asked: t.Context()}); err != nil {
			t.Fatal(err)
		}

		if <-seen == nil {
			t.Error("the handler's context was not canceled")
		}
	})
}
