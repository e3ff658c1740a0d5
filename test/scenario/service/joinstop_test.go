//go:build scenarios

package service_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue/internal/testkit/testcluster"
	"github.com/segue-cluster/segue/node"
)

// A node that is stopped just before, during or after its request to join leaves no member behind.
func TestStopDuringJoin(t *testing.T) {
	t.Parallel()

	const latency = 5 * time.Millisecond

	synctest.Test(t, func(t *testing.T) {
		c := testcluster.New(t, testcluster.Config{Latency: latency})
		first := c.Start(node.Config{Shards: 1})

		for delay := 20 * latency; delay <= 36*latency; delay += latency {
			n := c.Launch(node.Config{})
			time.Sleep(delay) // simulated; selects the step of the join at which the node stops
			c.MustStop(n)
			c.Advance(4 * latency) // for a request under way

			members, err := first.Admin().Members(t.Context())
			if err != nil {
				t.Fatal(err)
			}

			for _, m := range members {
				if m.Node == n.Name().String() && m.Incarnation != 0 {
					t.Fatalf("a node that was stopped after %v is still a member: %+v", delay, m)
				}
			}
		}

		c.MustStop(first)
	})
}
