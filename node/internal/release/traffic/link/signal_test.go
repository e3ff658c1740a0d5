package link_test

import (
	"context"
	"net"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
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

// A slowConn takes a simulated second for each write, so that a handler runs before a signal that follows its request.
type slowConn struct{ net.Conn }

func (c slowConn) Write(p []byte) (int, error) {
	time.Sleep(time.Second)

	return c.Conn.Write(p)
}

// pass runs a handler across a slow link. Call it in a bubble of package synctest.
func pass(ctx context.Context, t *testing.T, w http.ResponseWriter, handler http.HandlerFunc) {
	t.Helper()

	near, far := net.Pipe()
	budget := &mux.Budget{Bytes: func() int { return 1 << 20 }}

	go link.Serve(ctx, far, budget, plainHost{handler: handler})

	sender := link.NewSender(slowConn{near}, budget)
	defer time.Sleep(time.Minute) // in simulated time, so that the last write ends before the bubble does
	defer sender.Close()

	r := httptest.NewRequestWithContext(ctx, http.MethodGet, "/", http.NoBody)
	if _, err := sender.Pass(w, r, link.Cohort{Asked: t.Context()}); err != nil {
		t.Fatal(err)
	}
}

func TestCanceledRequestStartsCanceled(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		cancel()

		pass(ctx, t, httptest.NewRecorder(), func(_ http.ResponseWriter, r *http.Request) {
			if r.Context().Err() == nil {
				t.Error("the handler's context was not canceled")
			}
		})
	})
}

// A slowClient takes a simulated minute for each flush, so that later ops wait behind it. It records its write deadline.
type slowClient struct {
	http.ResponseWriter

	deadline atomic.Pointer[time.Time]
}

func (*slowClient) Flush() { time.Sleep(time.Minute) }

func (c *slowClient) SetWriteDeadline(deadline time.Time) error {
	c.deadline.Store(&deadline)

	return nil
}

func TestLastWriteDeadlineStands(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		client := &slowClient{ResponseWriter: httptest.NewRecorder()}

		pass(t.Context(), t, client, func(w http.ResponseWriter, _ *http.Request) {
			control := http.NewResponseController(w)
			control.Flush()
			control.SetWriteDeadline(time.Now().Add(time.Hour)) // waits behind the flush

			time.AfterFunc(30*time.Second, func() { control.SetWriteDeadline(time.Time{}) })
			w.Write(make([]byte, 16<<20)) // blocks
		})

		if deadline := client.deadline.Load(); !deadline.IsZero() {
			t.Errorf("the deadline is %v, want none", deadline)
		}
	})
}
