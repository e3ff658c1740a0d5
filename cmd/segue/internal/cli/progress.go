package cli

import (
	"context"
	"errors"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/base/clock"
	"github.com/segue-cluster/segue/internal/text/wiretext"
)

// showProgress prints the progress of running checks, and reports whether to ask again.
func (a *app) showProgress(ctx context.Context, err error) bool {
	if !errors.Is(err, segue.ErrRetry) || wiretext.ChecksProgress(err.Error()) == "" {
		return false
	}

	a.Notef("%s", wiretext.ChecksProgress(err.Error()))

	return clock.Pause(ctx, minBackoff)
}

// awaitPlan repeats the request for a plan while its checks make progress.
func (a *app) awaitPlan(ctx context.Context, c *admin.Client, req admin.PlanRequest) (admin.Plan, error) {
	for {
		once, cancel := a.within(ctx, defaultTimeout)
		p, err := c.Plan(once, req)

		cancel()

		if !a.showProgress(ctx, err) {
			return p, err
		}
	}
}

// beginExtending starts a rollout with [app.begin]. If the cluster reports that a check, hook or gate is still
// running, it repeats the request with the longer queueTimeout.
func (a *app) beginExtending(
	ctx context.Context, w watchFlags, requestID string, start func(context.Context, *admin.Client) (admin.Rollout, error),
) error {
	slow := &exitError{code: exitTimeout, err: errors.New("the start takes longer")}

	err := a.begin(ctx, w, requestID, func(ctx context.Context, c *admin.Client) (admin.Rollout, error) {
		ro, err := start(ctx, c)
		if !w.queues && errors.Is(err, segue.ErrRetry) && wiretext.IsWaiting(err.Error()) {
			a.showProgress(ctx, err)

			err = slow
		}

		return ro, err
	})
	if !errors.Is(err, slow) {
		return err
	}

	w.queues = true

	return a.begin(ctx, w, requestID, start)
}
