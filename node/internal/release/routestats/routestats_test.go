package routestats_test

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"testing"
	"testing/synctest"
	"time"

	"github.com/coder/websocket"

	"github.com/segue-cluster/segue/node/internal/core/paired"
	"github.com/segue-cluster/segue/node/internal/release/routestats"
)

// summary returns what the gates see of a route.
func summary(s *routestats.Stats, pattern string) (requests paired.Requests, panics uint64) {
	counter := s.Counters()[paired.Route.Name(pattern)]
	if counter == nil {
		return requests, 0
	}

	var c paired.Comparison
	c.Seed(paired.Reading{paired.Route.Name(pattern): counter.Read()})

	return c.Summaries()[0].Old, counter.Read().Faults.Panics
}

func status(codes ...int) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		for _, code := range codes {
			w.WriteHeader(code)
		}
	}
}

func accept(w http.ResponseWriter, r *http.Request) {
	if c, err := websocket.Accept(w, r, nil); err == nil {
		c.CloseNow()
	}
}

func thenPanic(first http.HandlerFunc, value error) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		first(w, r)
		panic(value)
	}
}

func TestOutcomes(t *testing.T) {
	t.Parallel()

	const room = "GET /rooms/{id}"

	succeeded, failed := paired.Requests{Count: 1}, paired.Requests{Count: 1, Failed: 1}
	rejected := paired.Requests{Count: 1, Rejected: 1}

	for name, tt := range map[string]struct {
		pattern, upgrade string
		handler          http.HandlerFunc
		want             paired.Requests
		panics           uint64
	}{
		"no body":                {room, "", status(), succeeded, 0},
		"500 after early hints":  {room, "", status(103, 500), failed, 0},
		"404":                    {room, "", status(404), rejected, 0},
		"404 of a catch-all":     {"/", "websocket", status(404), rejected, 0},
		"upgrade":                {room, "websocket", accept, succeeded, 0},
		"refused upgrade":        {room, "websocket", status(400), rejected, 0},
		"expired credentials":    {room, "websocket", status(401), rejected, 0},
		"ignored upgrade":        {room, "websocket", status(200), rejected, 0},
		"ignored h2c":            {room, "h2c", status(200), succeeded, 0},
		"ignored offer of TLS":   {room, "TLS/1.2", status(200), succeeded, 0},
		"panic":                  {room, "", thenPanic(status(), io.EOF), failed, 1},
		"panic after an upgrade": {room, "websocket", thenPanic(accept, io.EOF), paired.Requests{Count: 2, Failed: 1}, 1},
		"aborted stream":         {room, "", thenPanic(status(200), http.ErrAbortHandler), succeeded, 0},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()

			var stats routestats.Stats

			mux, done := http.NewServeMux(), make(chan struct{})
			mux.Handle(tt.pattern, tt.handler)

			server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				defer close(done)

				stats.Wrap(mux).ServeHTTP(w, r)
			}))
			server.Config.ErrorLog = slog.NewLogLogger(slog.DiscardHandler, slog.LevelError)
			server.Start()

			defer server.Close()

			req, _ := http.NewRequestWithContext(t.Context(), http.MethodGet, server.URL+"/rooms/7", http.NoBody)
			req.Header = http.Header{
				"Connection": {"Upgrade"}, "Upgrade": {tt.upgrade},
				"Sec-Websocket-Version": {"13"}, "Sec-Websocket-Key": {"AAAAAAAAAAAAAAAAAAAAAA=="},
			}

			if resp, err := server.Client().Do(req); err == nil {
				resp.Body.Close()
			}

			<-done

			got, panics := summary(&stats, tt.pattern)
			got.P90 = 0

			if got != tt.want || panics != tt.panics {
				t.Errorf("got %+v and %d panics, want %+v and %d", got, panics, tt.want, tt.panics)
			}
		})
	}
}

func TestRequestsAreCountedWhileOpen(t *testing.T) {
	t.Parallel()

	synctest.Test(t, func(t *testing.T) {
		var stats routestats.Stats

		mux := http.NewServeMux()
		mux.HandleFunc("/stream", func(w http.ResponseWriter, r *http.Request) {
			time.Sleep(3 * time.Millisecond)
			http.NewResponseController(w).Flush()
			<-r.Context().Done()
		})
		mux.HandleFunc("/deadlock", func(w http.ResponseWriter, r *http.Request) {
			<-r.Context().Done()
			w.WriteHeader(http.StatusServiceUnavailable)
		})

		ctx, leave := context.WithCancel(t.Context())
		defer leave()

		for _, path := range []string{"/stream", "/deadlock"} {
			go stats.Wrap(mux).ServeHTTP(httptest.NewRecorder(), httptest.NewRequestWithContext(ctx, http.MethodGet, path, http.NoBody))
		}

		for _, when := range []string{"while open", "after the clients left"} {
			time.Sleep(time.Minute)

			if got, _ := summary(&stats, "/stream"); got != (paired.Requests{Count: 1, P90: 4 * time.Millisecond}) {
				t.Errorf("the stream %s: %+v", when, got)
			}

			if got, _ := summary(&stats, "/deadlock"); got.Count != 1 || got.P90 < 10*time.Second {
				t.Errorf("the deadlock %s: %+v", when, got)
			}

			leave()
		}
	})
}

func TestRoutesAreBounded(t *testing.T) {
	t.Parallel()

	var stats routestats.Stats

	handler := stats.Wrap(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { r.Pattern = r.URL.Path }))
	for i := range 300 {
		handler.ServeHTTP(httptest.NewRecorder(), httptest.NewRequestWithContext(t.Context(), http.MethodGet, fmt.Sprint("/", i), http.NoBody))
	}

	if other, _ := summary(&stats, "(other)"); len(stats.Counters()) != 257 || other.Count != 44 {
		t.Errorf("%d routes, and %d other requests", len(stats.Counters()), other.Count)
	}
}
