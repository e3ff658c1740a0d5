//go:build scenarios

package node_test

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue/node"
)

// A stop takes round trips rather than polling intervals, and every peer sees it as a leave.
func TestStopDoesNotWait(t *testing.T) {
	t.Parallel()

	for _, size := range []int{2, 7} {
		t.Run(fmt.Sprint(size, " nodes"), func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				configs := make([]node.Config, size)
				for i := range configs {
					configs[i] = node.Config{Shards: 8, Kinds: []node.Kind{counterKind()}}
				}

				c := newNodes(t, configs...)
				leader, others := c.Node(0), c.Nodes()[1:]
				wantAdd(t, leader, "counter/1", 1, 1)
				c.Advance(3 * time.Second)

				began := time.Now()

				c.MustStop(leader)

				if took := time.Since(began); took > 300*time.Millisecond {
					t.Errorf("the stop took %v of simulated time", took)
				}

				wantAdd(t, others[0], "counter/1", 1, 2)

				for _, n := range others {
					c.Await("the leave is known", func() bool { return n.Log.Has("member left") })

					if n.Log.Has("member failed") {
						t.Errorf("%s took the leave for a failure", n.Name())
					}
				}
			})
		})
	}
}
