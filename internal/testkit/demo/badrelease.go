package demo

import (
	"context"
	"fmt"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/base/clock"
	"github.com/segue-cluster/segue/internal/testkit/fleet"
)

const (
	// The faulty release of [Config.BadRelease], and the default number of processes in that scenario.
	badRelease   = "1.0.1-bad"
	badProcesses = 2000
	badShards    = "16" // few shards, because rehearsing even a small shard takes several round trips
)

// stopBadRelease deploys the faulty release, and checks that the gate "answers" stops its automatic rollout. That gate runs
// sampled messages on copies of the processes in both releases, and compares the results.
func (d *demonstration) stopBadRelease(ctx context.Context, c *admin.Client) error {
	if !clock.Pause(ctx, phasePause) { // give the owners time to sample messages for the comparison
		return context.Cause(ctx)
	}

	if err := d.complete(ctx); err != nil {
		return err
	}

	d.step("automatic rollout with the gate answers")

	var ro admin.Rollout

	poller := fleet.Poller{Timeout: admin.MaxRehearsal, Interval: watchEvery}

	err := poller.Until(ctx, "the gate answers has a verdict", func(ctx context.Context) (err error) {
		ro, err = c.Rollout(ctx, 0)
		if err == nil && !ro.Phase.Ended() && ro.Ledger.Shards == 0 {
			err = &PhaseError{Name: "automatic rollout", Rollout: ro}
		}

		return err
	})

	switch {
	case err != nil:
		return err
	case ro.Ledger.Shards > 0 || ro.Ledger.Answers == nil || ro.Ledger.Answers.Verdict != admin.AnswersFail:
		return fmt.Errorf("the gate answers did not stop the faulty release: %w", &PhaseError{Name: "automatic rollout", Rollout: ro})
	}

	d.note("the gate stopped rollout %d before any shard moved: %s", ro.Revision, ro.Ledger.Answers.Summary)
	d.step("rehearse release %s", badRelease)

	re, err := c.Rehearse(ctx, admin.RehearsalRequest{To: badRelease, Values: true}, nil)
	if err != nil {
		return fmt.Errorf("rehearsal: %w", err)
	}

	d.report.Answers = re.Answers
	d.note("round trip of %d states: %s", re.Rehearsed, re.Result)

	d.calls.use(d.old...)
	d.step("stop the nodes of release %s", badRelease)

	if !clock.Pause(ctx, phasePause) {
		return context.Cause(ctx)
	}

	return d.nodes.stop(ctx, d.next)
}
