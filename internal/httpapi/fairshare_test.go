package httpapi_test

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"
	"testing/synctest"

	"github.com/segue-cluster/segue/internal/httpapi"
)

func TestHotKeysLeaveRoomForOthers(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const limit = 64

		s := stuck{entered: make(chan struct{}, limit)}
		h := httpapi.Gateway(s, httpapi.Options{MaxInFlight: limit})

		// admitted makes calls that stay in flight until ctx is done.
		admitted := func(ctx context.Context, key string, calls int) (n int) {
			for range calls {
				w := httptest.NewRecorder()
				go h.ServeHTTP(w, httptest.NewRequestWithContext(ctx, http.MethodPost, "/v1/call/a/"+key+"/c", nil))

				synctest.Wait()

				if len(s.entered) > 0 {
					<-s.entered

					n++
				} else if w.Code != http.StatusTooManyRequests {
					t.Fatalf("a call to %s = %d %s, want 429", key, w.Code, w.Body)
				}
			}

			return n
		}

		for range 2 { // ended calls no longer count
			ctx, cancel := context.WithCancel(t.Context())

			for i, want := range []int{33, 16, 8} {
				if got := admitted(ctx, fmt.Sprint("hot", i), limit); got != want {
					t.Errorf("hot key %d has %d calls in flight, want %d", i, got, want)
				}
			}

			if admitted(ctx, "quiet", 1) != 1 {
				t.Error("a call to another key was refused")
			}

			cancel()
			synctest.Wait()
		}
	})
}
