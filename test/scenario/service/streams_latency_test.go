//go:build scenarios

package service_test

import (
	"iter"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue/internal/testkit/testcluster"
	"github.com/segue-cluster/segue/stream"
)

func TestEventsOfAnActiveStreamTakeOneTrip(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const trip = 5 * time.Millisecond

		c := testcluster.New(t, testcluster.Config{Latency: trip})
		v1, v2 := oldChat(plenty), newChat(plenty)
		owner, edge := c.Start(v1.Config), c.Start(v2.Config)

		_, err := v1.say.Call(t.Context(), owner.Node, "a", say{"hi", 1})
		must(t, err)

		next, stop := iter.Pull2(v2.lines.Follow(t.Context(), edge.Node, "a", stream.Oldest))
		defer stop()

		next()

		for i, step := range []struct {
			idle         time.Duration
			bytes, trips int
		}{
			{time.Second, 1, 3},
			{time.Second, 1, 1},
			{time.Second, 1, 1},
			{40 * time.Second, 1, 3}, // the long poll has expired
			{time.Second, 1, 1},
			{time.Second, 256<<10 - 30, 20}, // too large for a long poll
			{time.Second, 1, 3},
		} {
			c.Advance(step.idle)

			_, err := v1.say.Call(t.Context(), owner.Node, "a", say{strings.Repeat("x", step.bytes), 1})
			must(t, err)

			began := time.Now()
			item, err, _ := next()

			if trips := int(time.Since(began) / trip); err != nil || item.Event.N != int64(i+2) || trips > step.trips {
				t.Errorf("step %d: event %d, %v after %d trips, want at most %d", i, item.Event.N, err, trips, step.trips)
			}
		}
	})
}
