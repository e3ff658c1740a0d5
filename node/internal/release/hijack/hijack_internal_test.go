package hijack

import (
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"testing"
)

// Handlers often pass the connection to other goroutines and return.
func TestSocketCountsUntilClosed(t *testing.T) {
	for name, start := range map[string]func(*httptest.Server){"tcp": (*httptest.Server).Start, "tls": (*httptest.Server).StartTLS} {
		t.Run(name, func(t *testing.T) {
			conns, returned := make(chan net.Conn, 1), make(chan struct{}, 1)
			server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
				c, _, _ := http.NewResponseController(w).Hijack()
				io.WriteString(c, "HTTP/1.1 204 No Content\r\nConnection: close\r\n\r\n")
				conns <- c
			}))
			tracker := NewTracker()
			tracker.Track(server.Config)
			tracked := server.Config.Handler
			server.Config.Handler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				tracked.ServeHTTP(w, r)
				returned <- struct{}{}
			})

			start(server)
			defer server.Close()

			connect := func() net.Conn {
				req, _ := http.NewRequestWithContext(t.Context(), http.MethodGet, server.URL, http.NoBody)

				resp, err := server.Client().Do(req)
				if err != nil {
					t.Fatal(err)
				}

				resp.Body.Close()
				<-returned

				return <-conns
			}

			kept := connect()
			for range 10 {
				connect().Close()
			}

			if n := len(tracker.conns); n > 2 {
				t.Errorf("%d connections are retained while one is open, want at most 2", n)
			}

			if n := tracker.Open(); n != 1 {
				t.Errorf("Open() = %d, want 1", n)
			}

			tracker.Close()

			if !closed(transport(kept)) {
				t.Error("Close left a connection open")
			}
		})
	}
}
