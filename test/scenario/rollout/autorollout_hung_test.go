//go:build scenarios || postgres

package rollout_test

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/internal/testkit/testcluster"
	"github.com/segue-cluster/segue/node"
	"github.com/segue-cluster/segue/seguetest"
)

// The hung handler may have changed the only copy, so only an operator may give it up.
func TestFixBehindAHungHandlerWithoutACopy(t *testing.T) {
	t.Parallel()

	synctest.Test(t, func(t *testing.T) {
		const hung, command = "counter/a b", "segue processes reset --force 'counter/a b'"

		c := testcluster.Volatile(seguetest.New(t))
		old := c.Start(releaseOf("1.0.0", schema.MustDefine[meter]("counter", 1), func(turn *node.Turn, s *meter, m none) (meter, error) {
			if s.N > 0 {
				<-t.Context().Done()
			}

			return add(turn, s, m)
		}))
		write := func(process string) int64 {
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()

			got, _ := node.Ask[meter](ctx, old.Node, process, "add", none{})

			return got.N
		}

		for i := range counterCount {
			write(address(i))
		}

		for range 3 { // one succeeds, one hangs, and one is queued
			write(hung)
		}

		fix := c.Launch(good("1.0.1"))

		for _, wait := range []time.Duration{time.Minute, node.DefaultHandoffTimeout} {
			c.Advance(wait)

			if err := fix.Ready(t.Context()); err == nil || !strings.Contains(err.Error(), command) {
				t.Errorf("readiness: %v, want %s", err, command)
			}

			if ro, err := fix.Admin().Rollout(t.Context(), 1); err != nil || !strings.Contains(ro.Message, command) {
				t.Errorf("the rollout says %q, %v, want %s", ro.Message, err, command)
			}
		}

		if _, err := fix.Admin().ResetProcess(t.Context(), hung); err != nil {
			t.Fatal(err)
		}

		c.WaitReady(fix)

		for i := range counterCount {
			if got := write(address(i)); got != 2 {
				t.Errorf("%s = %d, want 2", address(i), got)
			}
		}

		if got := write(hung); got != 1 {
			t.Errorf("%s = %d after its reset and a write, want 1", hung, got)
		}
	})
}
