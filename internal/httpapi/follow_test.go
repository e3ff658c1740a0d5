package httpapi_test

import (
	"context"
	"iter"
	"net/http"
	"net/http/httptest"
	"os"
	"reflect"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue/internal/httpapi"
)

// firehose serves streams that send as fast as their reader takes.
type firehose struct{}

func (firehose) Follow(ctx context.Context, _ *httpapi.FollowRequest) (iter.Seq2[[][]byte, error], error) {
	return func(yield func([][]byte, error) bool) {
		for ctx.Err() == nil && yield([][]byte{[]byte("data: 1\n\n")}, nil) {
		}
	}, nil
}

// A stalledWriter takes a few writes, and then blocks until its deadline.
type stalledWriter struct {
	*httptest.ResponseRecorder

	deadline *time.Timer
}

func (w stalledWriter) SetWriteDeadline(at time.Time) error {
	w.deadline.Reset(time.Until(at))

	return nil
}

func (w stalledWriter) Write(b []byte) (int, error) {
	if w.Body.Len() < 100 {
		return w.ResponseRecorder.Write(b)
	}

	<-w.deadline.C

	return 0, os.ErrDeadlineExceeded
}

func TestStreamsNeedATokenAndDoNotHoldUpAStop(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		closing := make(chan struct{})
		h := httpapi.Gateway(nil, httpapi.Options{
			Token: "full", Limited: []httpapi.LimitedToken{{Token: "rooms", Kinds: []string{"room"}}}, Streams: firehose{}, Closing: closing,
			StreamTypes: []httpapi.Stream{{Kind: "vault", Name: "log", Event: reflect.TypeFor[int]()}},
		})
		follow := func(token, path string, want int) string {
			w := stalledWriter{httptest.NewRecorder(), time.NewTimer(time.Hour)}
			r := httptest.NewRequestWithContext(t.Context(), http.MethodGet, path, http.NoBody)
			r.Header.Set("Accept", "text/event-stream")
			r.Header.Set("Authorization", "Bearer "+token)
			h.ServeHTTP(w, r)

			if w.Code != want {
				t.Errorf("%s with token %q: %d %s, want %d", path, token, w.Code, w.Body, want)
			}

			return w.Body.String()
		}

		follow("wrong", "/v1/streams/room/a/log", http.StatusUnauthorized)
		follow("rooms", "/v1/streams/vault/a/log", http.StatusForbidden)

		if strings.Contains(follow("rooms", "/v1/openapi.json", http.StatusOK), "vault") {
			t.Error("the description has a stream that the token cannot reach")
		}

		began := time.Now()

		time.AfterFunc(time.Millisecond, func() { close(closing) })
		follow("rooms", "/v1/streams/room/a/log", http.StatusOK)

		if took := time.Since(began); took >= httpapi.DefaultGrace {
			t.Errorf("a stalled follower held up the stop for %v of simulated time", took)
		}
	})
}
