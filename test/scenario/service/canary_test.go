//go:build scenarios

package service_test

import (
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/testkit/testcluster"
	"github.com/segue-cluster/segue/seguetest"
)

// wantMoved checks which shards are on the release that declines every bid.
func wantMoved(t *testing.T, n *seguetest.Node, want ...segue.ShardID) {
	t.Helper()

	var moved []segue.ShardID

	for shard := range segue.ShardID(biddingShards) {
		if errors.Is(ask(t, n, keyOnShard(shard), "bid"), errOutbid) {
			moved = append(moved, shard)
		}
	}

	if !slices.Equal(moved, want) {
		t.Fatalf("the shards %v have moved, want %v", moved, want)
	}
}

func TestCanaryMovesFirstAndAlone(t *testing.T) {
	t.Parallel()

	synctest.Test(t, func(t *testing.T) {
		c := testcluster.Volatile(seguetest.New(t))
		old := c.Start(bidding("1.0.0", takes(0, nil)))
		c.Start(bidding("1.0.1", takes(0, errOutbid)))

		for _, bad := range [][]string{{"no-slash"}, {"typo/k"}, slices.Repeat([]string{"c/tenant"}, 500)} {
			_, err := c.Admin().StartRollout(t.Context(), admin.StartRequest{To: "1.0.1", Canary: bad})
			if !errors.Is(err, segue.ErrBadRequest) && !errors.Is(err, segue.ErrUnknownKind) {
				t.Fatalf("canary %q: %v", bad[0], err)
			}
		}

		request := admin.StartRequest{To: "1.0.1", RequestID: "r", Stages: []int{5, 25, 100}, Canary: []string{"c/" + keyOnShard(13), "c/" + keyOnShard(9)}}
		_, err := c.Admin().StartRollout(t.Context(), request)
		must(t, err)
		c.Advance(5 * time.Second)
		wantMoved(t, old, 9, 13)

		ro, err := c.Admin().StartRollout(t.Context(), request) // a repetition
		if err != nil || ro.Phase != admin.Paused || !slices.Equal(ro.Canary, request.Canary) || !slices.Equal(ro.Stages, []int{13, 25, 100}) {
			t.Fatalf("got %+v, %v", ro, err)
		}

		_, err = c.Admin().ResumeRollout(t.Context(), ro.Revision, admin.ResumeRequest{})
		must(t, err)
		c.Advance(5 * time.Second)
		wantMoved(t, old, 0, 1, 9, 13)
	})
}

func TestFirstStageHasTraffic(t *testing.T) {
	t.Parallel()

	for name, tt := range map[string]struct {
		bids map[segue.ShardID]int
		want []segue.ShardID
	}{
		"no traffic":               {nil, []segue.ShardID{0, 1}},
		"enough in the stage":      {map[segue.ShardID]int{1: 100, 7: 200}, []segue.ShardID{0, 1}},
		"the quietest with enough": {map[segue.ShardID]int{5: 10, 7: 200, 11: 100}, []segue.ShardID{0, 11}},
		"the busiest":              {map[segue.ShardID]int{5: 10, 7: 20}, []segue.ShardID{0, 7}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				c := testcluster.Volatile(seguetest.New(t))
				old := c.Start(bidding("1.0.0", takes(0, nil)))
				c.Start(bidding("1.0.1", takes(0, errOutbid)))

				for shard, n := range tt.bids {
					for range n {
						must(t, ask(t, old, keyOnShard(shard), "bid"))
					}
				}

				_, err := c.Admin().StartRollout(t.Context(), admin.StartRequest{To: "1.0.1", Stages: []int{10, 100}, Gates: []string{"errors"}})
				must(t, err)
				c.Advance(5 * time.Second)
				wantMoved(t, old, tt.want...)
			})
		})
	}
}
