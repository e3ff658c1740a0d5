package api

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/cluster/rollout"
	"github.com/segue-cluster/segue/internal/cluster/rollout/gate"
	"github.com/segue-cluster/segue/internal/shard/notes"
	"github.com/segue-cluster/segue/internal/text/phrase"
	"github.com/segue-cluster/segue/node/internal/release/answers"
	"github.com/segue-cluster/segue/node/internal/release/preflight"
)

// answersWait is how long a request waits for the gate "answers", which compares the behavior of two releases,
// before it asks the caller to retry.
const answersWait = 4 * time.Second

// RehearseRollout implements [autorollout.Backend].
func (b *Backend) RehearseRollout(ctx context.Context, req rollout.Request, progress func(admin.Rehearsal)) (admin.Rehearsal, error) {
	if slices.Contains(req.Gates, admin.GateAnswers) {
		return b.Answers.Await(ctx, req.To, b.withBackup, progress)
	}

	return b.withBackup(ctx, req.To, func() (admin.Rehearsal, error) { return b.Preflight.RehearseConversion(ctx, req.To, progress) })
}

// passAnswers evaluates the gate "answers" for the rollout that gets the given revision, and
// records the report. It returns why the rollout must not start, "" if it may.
func (b *Backend) passAnswers(ctx context.Context, req *rollout.Request, revision segue.Revision) (failure string, err error) {
	waiting, cancel := context.WithTimeout(ctx, answersWait)
	defer cancel()

	r, err := b.Answers.Await(waiting, req.To, b.withBackup, func(admin.Rehearsal) {})
	if err != nil {
		return "", err
	}

	err = b.writeEntry(ctx, revision, func(t *ownership.Table) (answers.Entry, error) {
		if t.NextRevision() != revision || req.Stale(t) {
			return answers.Entry{}, fmt.Errorf("rollout %d started in the meantime: %w", revision, segue.ErrRetry)
		}

		return answers.NewEntry(t, req, *r.Answers, r.Kinds), nil
	})
	if err != nil || r.Answers.Verdict != admin.AnswersFail {
		return "", err
	}

	failure = "answers: " + r.Answers.Summary
	if !phrase.Panics(r.Answers) {
		failure += phrase.AcceptHint(revision)
	}

	return failure, nil
}

func (b *Backend) nextRevision() (next segue.Revision) {
	b.Cluster.Table(func(t *ownership.Table) { next = t.NextRevision() })

	return next
}

func (b *Backend) writeEntry(ctx context.Context, revision segue.Revision, entry func(*ownership.Table) (answers.Entry, error)) error {
	var (
		stored notes.Note[notes.AnswersResult]
		e      answers.Entry
		err    error
	)

	b.Cluster.Table(func(t *ownership.Table) {
		stored = notes.Answers.Of(revision).Read(t)
		e, err = entry(t)
	})

	if err != nil {
		return err
	}

	_, err = stored.Update(ctx, b.Cluster, e.Shortened())

	return err
}

// withoutAnswers returns the gates that are evaluated while shards move: all but "answers". Every rollout with a
// gate is also checked for crashes, so "crashes" is returned if "answers" was the only gate.
func withoutAnswers(gates []string) []string {
	rest := slices.DeleteFunc(slices.Clone(gates), func(text string) bool { return text == admin.GateAnswers })
	if len(rest) == 0 && len(gates) > 0 {
		return []string{gate.Crashes().String()}
	}

	return rest
}

// showAnswers adds the result of the gate to a rollout that had it.
func showAnswers(r *admin.Rollout, t *ownership.Table, ro *ownership.Rollout) {
	if e, ok := answers.EntryOf(t, ro); ok {
		r.Gates, r.Ledger.Answers = append([]string{admin.GateAnswers}, r.Gates...), &e.Report
		r.Opinions = []admin.Opinion{{Gate: admin.GateAnswers, Verdict: string(e.Report.Verdict), Why: "answers: " + e.Report.Summary}}
	}
}

// CheckAnswers evaluates the gate for a release that is deployed without a rollout, and reports
// whether it passed. A failure is recorded as a rollout that did not start.
func (b *Backend) CheckAnswers(ctx context.Context, release string, progress func(admin.Rehearsal)) (passed bool, err error) {
	next := b.nextRevision()

	r, err := b.Answers.Await(ctx, release, preflight.Alone, progress)
	if err != nil || r.Answers.Verdict != admin.AnswersFail {
		return err == nil, err
	}

	ctx, cancel := context.WithTimeout(ctx, 4*answersWait)
	defer cancel()

	req := rollout.Request{ID: fmt.Sprintf("answers/%d/%s", next, release), To: release, Actor: "readiness-check"}

	failure, err := b.passAnswers(ctx, &req, next)
	if err != nil || failure == "" {
		return false, err
	}

	_, err = b.Begin(ctx, func(t *ownership.Table) (ownership.RolloutStart, segue.Revision, error) {
		if t.NextRevision() != next {
			return ownership.RolloutStart{}, next, nil // another node of the release was faster
		}

		return b.startCommand(t, req, failure)
	})

	return false, err
}
