package host

import (
	"cmp"
	"errors"
	"testing"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/node/internal/core/kind"
)

func TestOnlyUnintendedRetriesPileUp(t *testing.T) {
	t.Parallel()

	rejected, policy := outcome{err: errors.New("closed")}, new(kind.DefaultRetry())

	for name, c := range map[string]struct {
		messages          int
		outcomes          []outcome // of each message's retries
		ofHandler, ofKind *kind.RetryPolicy
		period            time.Duration
		want              string
	}{
		"rejections":         {messages: PileUp, outcomes: []outcome{rejected}, want: "clerk.job"},
		"too few, but often": {messages: PileUp - 1, outcomes: []outcome{rejected, rejected}},
		"a later success":    {messages: 2 * PileUp, outcomes: []outcome{rejected, {}}},
		"a later answer":     {messages: 2 * PileUp, outcomes: []outcome{rejected, {err: rejected.err, declared: true}}},
		"a temporary error":  {messages: PileUp, outcomes: []outcome{{err: segue.ErrDeadline}}},
		"a panic":            {messages: PileUp, outcomes: []outcome{{err: rejected.err, refusal: panicError(rejected.err)}}},
		"a handler's policy": {messages: PileUp, outcomes: []outcome{rejected}, ofHandler: policy},
		"a kind's policy":    {messages: PileUp, outcomes: []outcome{rejected}, ofKind: policy},
		"periodic timers":    {messages: PileUp, outcomes: []outcome{rejected}, period: time.Minute},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()

			h, k := &Host{}, &kind.Kind{}
			h.SetTrial(&Trial{})

			k.Retry = c.ofKind
			turn := &Turn{p: &process{kind: k}, handler: &kind.Handler{FullName: "clerk.job", Retry: c.ofHandler}}

			for i := range c.messages {
				turn.ensureExtras().fired = firing{timer: &timer{}, note: retryNote{failures: 1, cause: cause(i + 1)}, period: c.period}

				for _, o := range c.outcomes {
					h.Trial().noteRetry(turn, &handoff.Effect{}, &o)
				}
			}

			if got := *cmp.Or(h.Trial().PiledUp.Load(), new("")); got != c.want {
				t.Errorf("PiledUp = %q, want %q", got, c.want)
			}
		})
	}
}
