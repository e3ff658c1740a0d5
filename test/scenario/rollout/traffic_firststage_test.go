//go:build scenarios

package rollout_test

import (
	"io"
	"net/http"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/testkit/fleet/fleettest"
	"github.com/segue-cluster/segue/node"
)

// Every old node can already reach the new release when that serves its first page, so the page finds its assets.
func TestFirstPageOfAReleaseFindsItsAssets(t *testing.T) {
	t.Parallel()

	simulate(t, func(s *site) {
		withAsset := func(cfg *node.Config, server *http.Server) {
			mux := http.NewServeMux()
			mux.HandleFunc("/page", func(w http.ResponseWriter, _ *http.Request) { io.WriteString(w, cfg.Release) })
			mux.HandleFunc("/asset-"+cfg.Release, func(http.ResponseWriter, *http.Request) {})
			server.Handler = mux
		}

		old, next := s.start(oldRelease, withAsset), s.start(newRelease, withAsset)

		_, err := old.Admin().StartRollout(s.t.Context(), admin.StartRequest{To: newRelease, Stages: []int{100}, BakeMS: time.Hour.Milliseconds()})
		fleettest.Must(s.t, err)

		var (
			pages  sync.WaitGroup
			served atomic.Bool
		)

		defer pages.Wait()

		// A passed request takes a round trip, so only overlapping ones notice the change at once.
		for deadline := time.Now().Add(time.Minute); !served.Load(); time.Sleep(time.Millisecond / 2) {
			if time.Now().After(deadline) {
				s.t.Fatal("the new release serves no page")
			}

			pages.Go(func() {
				if s.get(next, "/page", 0) == newRelease {
					s.get(old, "/asset-"+newRelease, 0)
					served.Store(true)
				}
			})
		}
	})
}
