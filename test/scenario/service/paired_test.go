//go:build scenarios

package service_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/testkit/testcluster"
	"github.com/segue-cluster/segue/node"
	"github.com/segue-cluster/segue/seguetest"
)

const biddingShards = 16

var errOutbid = errors.New("outbid")

// bidding returns a release whose message "bid" runs f. Without f, it lacks the message.
func bidding(name string, f func(key string) error, declared ...node.MessageOption) node.Config {
	options := []node.KindOption{node.Errors(segue.DeclareError("outbid", http.StatusConflict, errOutbid))}
	if f != nil {
		options = append(options, action("bid", func(t *node.Turn, _ *counter) error { return f(t.Key()) }, declared...))
	}

	cfg := release(name, options...)
	cfg.Shards = biddingShards

	return cfg
}

// takes returns a handler that takes some simulated time.
func takes(d time.Duration, err error) func(string) error {
	return func(string) error {
		time.Sleep(d)

		return err
	}
}

func keyOnShard(shard segue.ShardID) string {
	for i := 0; ; i++ {
		if key := fmt.Sprint("lot", i); segue.ShardOf(segue.Address{Kind: "c", Key: key}, biddingShards) == shard {
			return key
		}
	}
}

// keepBidding bids on every shard, and half of the time on shard 0.
func keepBidding(t *testing.T, n *seguetest.Node) (stop func()) {
	t.Helper()

	var caller sync.WaitGroup

	ctx, cancel := context.WithCancel(t.Context())

	caller.Go(func() {
		for i := 0; ctx.Err() == nil; i++ {
			for _, shard := range []int{0, i % biddingShards} {
				_, _ = node.Ask[counter](ctx, n.Node, "c/"+keyOnShard(segue.ShardID(shard)), "bid", none{}) // the gates count failures
			}

			time.Sleep(20 * time.Millisecond)
		}
	})

	return func() {
		cancel()
		caller.Wait()
	}
}

func onHotKey(f func(string) error) func(string) error {
	return func(key string) error {
		if key != keyOnShard(0) {
			return nil
		}

		return f(key)
	}
}

func TestGatesCompareTheSameShards(t *testing.T) {
	t.Parallel()

	fine := takes(0, nil)
	slow := takes(10*time.Millisecond, nil)
	declines := takes(0, errOutbid)
	crawls := takes(4*time.Second, nil) // waits for a CPU, which are in real time, excuse at most 2.1 s

	for name, tt := range map[string]struct {
		old, next func(string) error
		why       string // of the rollback
	}{
		"a hot key declines on both": {onHotKey(declines), onHotKey(declines), ""},
		"a hot key is slow on both":  {onHotKey(slow), onHotKey(slow), ""},
		"a fix for quick failures":   {takes(0, errors.New("no access")), slow, ""},
		"more declared errors":       {fine, declines, "errors: c.bid rejected"},
		"a handler is missing":       {fine, nil, "errors: c.bid rejected"},
		"all keys slow down":         {fine, crawls, "latency: c.bid took over"},
		"only the hot key slows":     {fine, onHotKey(crawls), "latency: c.bid took over"},
		"the hot key is poisoned":    {fine, onHotKey(func(string) error { panic("a bug") }), "on the new release, and none on the old"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				c := testcluster.Volatile(seguetest.New(t))
				old := c.Start(bidding("1.0.0", tt.old))
				c.Start(bidding("1.0.1", tt.next))

				defer keepBidding(t, old)()

				c.Advance(5 * time.Second)

				ro, err := c.Admin().StartRollout(t.Context(), admin.StartRequest{
					To: "1.0.1", Stages: []int{25, 100}, StageMS: 15_000, Gates: []string{"errors", "latency"},
				})
				must(t, err)

				ro = c.WaitRollout(ro.Revision)
				if (ro.Phase == admin.Completed) != (tt.why == "") || !strings.Contains(ro.Message, tt.why) {
					t.Errorf("the rollout is %s (%s), want the reason %q", ro.Phase, ro.Message, tt.why)
				}
			})
		})
	}
}

func TestAHandlerMayDeclareMoreRejections(t *testing.T) {
	t.Parallel()

	for field, want := range map[string]admin.Phase{"error": admin.Completed, "reply": admin.RolledBack} {
		synctest.Test(t, func(t *testing.T) {
			c := testcluster.Volatile(seguetest.New(t))
			old := c.Start(bidding("1.0.0", takes(0, nil)))
			c.Start(bidding("1.0.1", takes(0, errOutbid), node.Changed("Bids must reach the reserve.", field)))

			defer keepBidding(t, old)()

			c.Advance(5 * time.Second)

			ro, err := c.Admin().StartRollout(t.Context(), admin.StartRequest{To: "1.0.1", Stages: []int{25, 100}, StageMS: 15_000, Gates: []string{"errors"}})
			must(t, err)

			if got := c.WaitRollout(ro.Revision); got.Phase != want {
				t.Errorf("with a change of %s, the rollout is %s (%s), want %s", field, got.Phase, got.Message, want)
			}
		})
	}
}

// The only node that ran the hot key on the old release is also the one that evaluated the gates.
func TestBaselineOutlivesTheOldNode(t *testing.T) {
	t.Parallel()

	synctest.Test(t, func(t *testing.T) {
		c, flaky := testcluster.Volatile(seguetest.New(t)), onHotKey(takes(0, errors.New("bad data")))
		old, next := c.Start(bidding("1.0.0", flaky)), c.Start(bidding("1.0.1", flaky))

		defer keepBidding(t, next)()

		c.Advance(5 * time.Second)

		ro, err := c.Admin().StartRollout(t.Context(), admin.StartRequest{
			To: "1.0.1", Stages: []int{25, 100}, StageMS: time.Hour.Milliseconds(), Gates: []string{"errors"},
		})
		must(t, err)
		c.Advance(5 * time.Second)
		c.Start(bidding("1.0.0", flaky))
		must(t, c.Stop(old))
		c.Advance(20 * time.Second)

		ro, err = next.Admin().Rollout(t.Context(), ro.Revision)
		if err != nil || ro.Phase != admin.Gating || ro.Opinions[0].Verdict != "pass" {
			t.Errorf("got %+v, %v; want a passing gate", ro, err)
		}
	})
}
