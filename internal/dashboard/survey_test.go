package dashboard_test

import (
	"context"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/dashboard"
	"github.com/segue-cluster/segue/internal/httpapi/apitest"
)

// counted counts and delays the calls of Members.
type counted struct {
	dashboard.Source

	asked atomic.Int32
}

func (c *counted) Members(ctx context.Context) []admin.Member {
	c.asked.Add(1)
	time.Sleep(10 * time.Millisecond)

	return c.Source.Members(ctx)
}

// Members is called once a second, however many pages are open. A page with a cached list refreshes soon.
func TestPagesShareASurvey(t *testing.T) {
	t.Parallel()

	synctest.Test(t, func(t *testing.T) {
		c := apitest.Example(time.Now())
		c.Rollouts, c.Status.Shards.Moving = nil, 0

		src := &counted{Source: source{Backend: apitest.New(c)}}
		page := dashboard.Pages(src, nil)["/"]

		for second := range int32(3) {
			var (
				wg   sync.WaitGroup
				soon atomic.Int32
			)

			for range 5 {
				wg.Go(func() {
					w := httptest.NewRecorder()
					page.ServeHTTP(w, httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/", nil))

					if !strings.Contains(w.Body.String(), c.Members[0].Node) {
						t.Errorf("a page does not show %s", c.Members[0].Node)
					}

					if strings.Contains(w.Body.String(), `data-every="1"`) {
						soon.Add(1)
					}
				})
			}

			wg.Wait()

			if n := src.asked.Load(); n != second+1 || soon.Load() != 4 {
				t.Errorf("after %d s, the members were asked %d times, and %d pages come again soon, want %d and 4", second, n, soon.Load(), second+1)
			}

			time.Sleep(time.Second)
		}
	})
}
