//go:build scenarios

package service_test

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/testkit/testcluster"
	"github.com/segue-cluster/segue/node"
	"github.com/segue-cluster/segue/seguetest"
)

func TestOneFaultFailsTheGate(t *testing.T) {
	t.Parallel()

	panics := func(string) error { panic("a rare path") }

	for name, tt := range map[string]struct {
		old, next func(string) error
		why       string // the expected reason for the rollback
	}{
		"a new panic":   {takes(0, nil), panics, "c.bid had 1 panic on the new release"},
		"a new hang":    {takes(0, nil), takes(15*time.Second, nil), "c.bid had 1 hung turn on the new release"},
		"a known panic": {panics, panics, ""},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				c := testcluster.Volatile(seguetest.New(t))
				old := c.Start(bidding("1.0.0", tt.old))
				c.Start(bidding("1.0.1", tt.next))

				bid := func(process string) {
					ctx, cancel := context.WithTimeout(t.Context(), time.Second)
					defer cancel()

					_, _ = node.Ask[counter](ctx, old.Node, process, "bid", none{}) // the gate counts the failure
				}

				bid("c/before")

				ro, err := c.Admin().StartRollout(t.Context(), admin.StartRequest{
					To: "1.0.1", Stages: []int{100}, BakeMS: 20_000, Gates: []string{"errors"},
				})
				must(t, err)
				c.Advance(5 * time.Second)
				bid("c/after")
				c.Advance(30 * time.Second)

				ro = c.WaitRollout(ro.Revision)
				if (ro.Phase == admin.Completed) != (tt.why == "") || !strings.Contains(ro.Message, tt.why) {
					t.Errorf("the rollout is %s (%s), want the reason %q", ro.Phase, ro.Message, tt.why)
				}
			})
		})
	}
}

func TestGatesLetAFixSkipTheStageTime(t *testing.T) {
	t.Parallel()

	for _, automatic := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			c, gates := testcluster.Volatile(seguetest.New(t)), []string{"errors", "latency", "resources"}

			defer keepBidding(t, c.Start(bidding("1.0.0", takes(0, errors.New("no access")))))()

			c.Advance(5 * time.Second)

			fix := bidding("1.0.1", takes(0, nil))
			fix.AutoRollout = automatic
			fix.Rollout = node.RolloutPolicy{StageTime: time.Hour, Bake: 5 * time.Second, Gates: gates}
			next := c.Start(fix)

			if !automatic {
				_, err := c.Admin().StartRollout(t.Context(), admin.StartRequest{To: "1.0.1", StageMS: time.Hour.Milliseconds(), BakeMS: 5000, Gates: gates})
				must(t, err)
			}

			c.Advance(20 * time.Second)

			ro, err := next.Admin().Rollout(t.Context(), 1)
			if err != nil || ro.Phase != admin.Completed || ro.Automatic != automatic {
				t.Fatalf("got %+v, %v; want a completed rollout", ro, err)
			}

			if rare := ro.Measurements.NotJudged; !slices.Contains(rare, "c.get") || slices.Contains(rare, "c.bid") ||
				!strings.Contains(ro.Opinions[0].Why, "errors: judged 1 of ") {
				t.Errorf("not judged: %q, with the results %v", rare, ro.Opinions)
			}
		})
	}
}
