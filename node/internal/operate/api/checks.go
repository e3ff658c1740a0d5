package api

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/httpapi"
	"github.com/segue-cluster/segue/internal/text/wiretext"
	"github.com/segue-cluster/segue/node/internal/core/job"
)

const (
	checksTimeout = 10 * time.Minute
	checksPoll    = 500 * time.Millisecond // between polls of a job; a caller that wants progress gets it after one
	checksFresh   = 5 * time.Second        // how long a result is kept for the caller's next request
)

// checkStart returns why a rollout must not start.
func (b *Backend) checkStart(ctx context.Context, r admin.StartRequest) error {
	key := r
	// The key must be the same for a repeated request, but credentials in gates are encrypted anew each time.
	key.Gates = nil

	b.Cluster.Table(func(t *ownership.Table) {
		if _, started := t.Requested(r.RequestID); !started {
			key.RequestID = "" // a generated ID also differs with each request
		}
	})

	_, err := awaitChecks(ctx, b.Jobs, &b.checks, key, func(ctx context.Context) (struct{}, error) {
		err := b.Preflight.Check(ctx, r.To, r.AcceptRestart...)
		if err == nil {
			err = b.Preflight.CheckSizes(ctx, r)
		}

		return struct{}{}, err
	})

	return err
}

// checkUndo returns why state cannot return to a release.
func (b *Backend) checkUndo(ctx context.Context, release string) error {
	_, err := awaitChecks(ctx, b.Jobs, &b.checks, release, func(ctx context.Context) (struct{}, error) {
		return struct{}{}, b.Preflight.Check(ctx, release, b.Preflight.Consent.Active(release)...)
	})

	return err
}

// awaitChecks runs the checks of a request as a background job, since they may have to scan all processes. If the
// caller wants progress or nears its deadline during such a scan, the error describes the progress and matches
// [segue.ErrRetry]. The job continues, and the repeated request finds it.
func awaitChecks[Q, R any](
	ctx context.Context, runner job.Runner, jobs *job.Set[string, R], request Q, check func(context.Context) (R, error),
) (none R, _ error) {
	key, err := json.Marshal(request)
	if err != nil {
		return none, fmt.Errorf("identify the request: %w", err)
	}

	j := jobs.Find(ctx, runner, string(key), func(ctx context.Context, j *job.Job[R]) (R, error) {
		ctx, cancel := context.WithTimeout(ctx, checksTimeout)
		defer cancel()
		defer time.AfterFunc(checksFresh, func() { j.Cancel(nil) })

		return check(ctx)
	})

	for {
		select {
		case <-j.Done:
			j.Cancel(nil)

			return j.Poll()
		case <-ctx.Done():
			if !errors.Is(ctx.Err(), context.DeadlineExceeded) { // leave the job running: other callers may share it
				return none, context.Cause(ctx)
			}

			j.Cancel(context.Cause(ctx))
			<-j.Done

			return j.Poll() // unlike ctx.Err, the job's error names the node that did not respond
		case <-time.After(checksPoll):
		}

		if deadline, ok := ctx.Deadline(); httpapi.WantsProgress(ctx) || (ok && time.Until(deadline) < 3*checksPoll) {
			if text := progressOf(ctx, j); text != "" {
				return none, fmt.Errorf("%s: %s: %w", wiretext.WaitingForChecks, text, segue.ErrRetry)
			}
		}
	}
}

func progressOf[R any](ctx context.Context, j *job.Job[R]) string {
	ctx, cancel := context.WithTimeout(ctx, checksPoll)
	defer cancel()

	return j.Progress(ctx)
}
