package router

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
)

func TestOnlyUnbrokenRefusalsOfCallsAreStalls(t *testing.T) {
	t.Parallel()

	const least = 5 * time.Second

	addr := segue.Address{Kind: "a", Key: "1"}

	for name, tc := range map[string]struct {
		message  string
		sender   segue.Address
		waited   time.Duration
		interval time.Duration
		answers  bool
		want     bool
	}{
		"call":            {message: "get", waited: time.Second, interval: time.Second, want: true},
		"brief waits":     {message: "get", waited: time.Millisecond, interval: time.Second},
		"far apart":       {message: "get", waited: time.Second, interval: 3 * time.Second},
		"answers between": {message: "get", waited: time.Second, interval: time.Second, answers: true},
		"built-in":        {message: handoff.MessageBackup, waited: time.Second, interval: time.Second},
		"message":         {message: "get", sender: addr, waited: time.Second, interval: time.Second},
	} {
		synctest.Test(t, func(t *testing.T) {
			var r Refusals

			q := &Request{Addr: addr, Sender: tc.sender, Body: handoff.Body{Name: tc.message}}

			for range 6 {
				time.Sleep(tc.interval) // simulated time

				if tc.answers {
					r.answered(q)
				}

				q.began = time.Now().Add(-tc.waited)
				r.refused(q, time.Now(), segue.ErrRetry)
			}

			if got := r.Stalled(t.Context(), least); strings.Contains(got, "refused for 5s") != tc.want || (got != "") != tc.want {
				t.Errorf("%s: got %q", name, got)
			}

			time.Sleep(2 * maxRefusalGap) // simulated time

			if got := r.Stalled(t.Context(), least); got != "" || r.count.Load() != 0 {
				t.Errorf("%s: got %q and %d streaks after the last call", name, got, r.count.Load())
			}
		})
	}
}
