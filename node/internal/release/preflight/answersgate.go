package preflight

import (
	"context"
	"fmt"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/text/wiretext"
	"github.com/segue-cluster/segue/node/internal/core/job"
)

// An AnswersGate runs the rehearsals of the gate "answers", which compares the results of two releases' handlers.
// A rehearsal outlasts the request that started it, and a repeated request joins the same rehearsal.
type AnswersGate struct {
	Preflight *Checker
	Runner    job.Runner

	jobs job.Set[jobKey, admin.Rehearsal]
}

// A jobKey names one attempt to roll out one deployment of a release.
type jobKey struct {
	release  string
	revision segue.Revision
	oldest   segue.Incarnation // the oldest incarnation among the release's nodes
}

// A Wrapper runs the rehearsal of a release, together with other work.
type Wrapper func(ctx context.Context, release string, rehearse func() (admin.Rehearsal, error)) (admin.Rehearsal, error)

// Alone is the [Wrapper] without other work.
func Alone(_ context.Context, _ string, rehearse func() (admin.Rehearsal, error)) (admin.Rehearsal, error) {
	return rehearse()
}

// Await returns the complete rehearsal of a release, which it starts through wrap if necessary, and calls
// progress meanwhile. If ctx ends first, the error matches [segue.ErrRetry].
func (g *AnswersGate) Await(ctx context.Context, release string, wrap Wrapper, progress func(admin.Rehearsal)) (admin.Rehearsal, error) {
	key := jobKey{release: release}

	g.Preflight.Cluster.Table(func(t *ownership.Table) {
		key.revision = t.NextRevision()

		for _, m := range t.Members {
			if m.Release == release && !m.Fenced && (key.oldest == 0 || m.Inc < key.oldest) {
				key.oldest = m.Inc
			}
		}
	})

	j := g.jobs.Find(ctx, g.Runner, key,
		func(ctx context.Context, j *job.Job[admin.Rehearsal]) (admin.Rehearsal, error) {
			ctx, cancel := context.WithTimeout(ctx, admin.MaxRehearsal)
			defer cancel()

			return wrap(ctx, release, func() (admin.Rehearsal, error) {
				return g.Preflight.Rehearse(ctx, admin.RehearsalRequest{To: release}, func(r admin.Rehearsal) { j.Update(r, nil) })
			})
		})

	ticker := time.NewTicker(progressInterval)
	defer ticker.Stop()

	for {
		select {
		case <-j.Done:
			return gateResult(j)
		case <-ticker.C:
			r, _ := j.Poll()
			progress(r)
		case <-ctx.Done():
			r, _ := j.Poll()

			return r, fmt.Errorf("%s: compared %d of %d processes: %w",
				wiretext.WaitingForAnswers, r.Rehearsed, r.Processes, segue.ErrRetry)
		}
	}
}

// gateResult returns the outcome of a job. It discards a job that reached no verdict, so that a retry starts anew.
func gateResult(j *job.Job[admin.Rehearsal]) (admin.Rehearsal, error) {
	r, err := j.Poll()

	switch {
	case err != nil, len(r.Unfinished) == 0:
	case r.Answers.Verdict == admin.AnswersFail:
		r.Unfinished = nil // the unfinished parts cannot change the verdict
	default:
		err = fmt.Errorf("gate answers: the rehearsal is incomplete: %s: %w", r.Unfinished[0], segue.ErrRetry)
	}

	if err != nil {
		j.Cancel(nil)
	}

	return r, err
}
