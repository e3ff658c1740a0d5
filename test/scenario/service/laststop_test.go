//go:build scenarios

package service_test

import (
	"fmt"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/node"
)

// Calls that the last node can no longer serve neither delay nor fail its stop, and a refusal means that nothing ran.
func TestLastNodeStopsUnderTraffic(t *testing.T) {
	for _, storage := range []string{"embedded", "shared", "checkpoint"} {
		t.Run(storage, func(t *testing.T) {
			onSite(t, storage == "shared", func(t *testing.T, s *site) {
				t.Helper()

				cfg := release("1.0.0", node.On("slow", func(_ *node.Turn, c *counter, _ none) (none, error) {
					time.Sleep(time.Millisecond) // so that the stop finds running turns
					c.N++

					return none{}, nil
				}))
				s.volatile = storage == "checkpoint"
				cfg.Checkpoint = s.volatile
				n := s.start(cfg)

				var (
					clients  sync.WaitGroup
					statuses [4]map[int]int64
				)

				for i := range statuses {
					clients.Go(func() {
						statuses[i] = postUntilClosed(t, n.HTTPClient(), fmt.Sprintf("http://%s/v1/call/c/%d/slow", n.Addrs().Gateway, i), i)
					})
				}

				s.Advance(30 * time.Millisecond)
				clients.Go(func() { inspectUntilClosed(t, n.Admin()) })

				began := time.Now()
				if err := s.Stop(n); err != nil || time.Since(began) > 4*time.Second {
					t.Errorf("Stop() = %v after %v", err, time.Since(began))
				}

				clients.Wait()

				n = s.boot(s.configs[n])

				for i, seen := range statuses {
					got, err := node.Ask[counter](t.Context(), n.Node, fmt.Sprint("c/", i), "get", none{})
					if extra := got.N - seen[http.StatusOK]; err != nil || extra < 0 || extra > seen[http.StatusGatewayTimeout] {
						t.Errorf("c/%d has %d, %v after the responses %v", i, got.N, err, seen)
					}
				}
			})
		})
	}
}

// postUntilClosed posts to a URL until the node closes, and counts the responses by status.
func postUntilClosed(t *testing.T, client *http.Client, url string, pauseMS int) map[int]int64 {
	t.Helper()

	seen := map[int]int64{}

	for {
		req, _ := http.NewRequestWithContext(t.Context(), http.MethodPost, url, strings.NewReader("{}"))
		req.Header.Set("Content-Type", "application/json")
		req.Header.Set("Segue-Timeout", "30s")

		resp, err := client.Do(req)
		if err != nil {
			return seen
		}

		resp.Body.Close()
		seen[resp.StatusCode]++

		time.Sleep(time.Microsecond + time.Duration(pauseMS)*time.Millisecond) // lets simulated time advance
	}
}

// inspectUntilClosed keeps the admin port busy with requests until one fails.
func inspectUntilClosed(t *testing.T, c *admin.Client) {
	t.Helper()

	for {
		if _, err := c.GetProcess(t.Context(), segue.Address{Kind: "c", Key: "0"}); err != nil {
			return
		}

		time.Sleep(100 * time.Microsecond) // lets simulated time advance
	}
}
