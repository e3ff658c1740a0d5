package demo

import (
	"context"
	"errors"
	"fmt"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/base/clock"
)

const (
	// The faulty release of [Config.BadRelease], and the default number of processes in that scenario.
	badRelease   = "1.0.1-bad"
	badProcesses = 2000
	badShards    = "16" // few shards, because rehearsing even a small shard takes several round trips
)

// stopBadRelease tries to roll out the faulty release, and checks that the gate "answers" stops it. That gate runs
// sampled messages on copies of the processes in both releases, and compares the results.
func (d *demonstration) stopBadRelease(ctx context.Context, c *admin.Client) error {
	d.step("rehearse release %s", badRelease)

	if !clock.Pause(ctx, phasePause) { // give the owners time to sample messages for the comparison
		return context.Cause(ctx)
	}

	re, err := c.Rehearse(ctx, admin.RehearsalRequest{To: badRelease, Values: true}, nil)
	if err != nil {
		return fmt.Errorf("rehearsal: %w", err)
	}

	d.report.Answers = re.Answers
	d.note("round trip of %d states: %s", re.Rehearsed, re.Result)
	d.step("rollout with the gate answers")

	req := admin.StartRequest{
		To:        badRelease,
		Gates:     []string{admin.GateAnswers},
		Actor:     actor,
		Reason:    reason,
		RequestID: segue.NewNodeID().String(),
	}

	for {
		_, err = c.StartRollout(ctx, req)
		if !isTransient(err) || !clock.Pause(ctx, adminRetryInterval) {
			break
		}
	}

	ro, missing := c.Rollout(ctx, 0)

	switch {
	case err == nil || ro.Ledger.Shards > 0:
		return errors.New("the gate answers did not stop the faulty release")
	case missing != nil || ro.Ledger.Answers == nil || ro.Ledger.Answers.Verdict != admin.AnswersFail:
		return fmt.Errorf("rollout: %w", err)
	}

	d.note("the gate stopped rollout %d before any shard moved: %s", ro.Revision, ro.Ledger.Answers.Summary)

	d.calls.use(d.old...)
	d.step("stop the nodes of release %s", badRelease)

	if !clock.Pause(ctx, phasePause) {
		return context.Cause(ctx)
	}

	return d.nodes.stop(ctx, d.next)
}
