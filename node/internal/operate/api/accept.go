package api

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/shard/notes"
	"github.com/segue-cluster/segue/node/internal/release/answers"
	"github.com/segue-cluster/segue/node/internal/release/gates"
)

// AcceptAnswers implements [httpapi.AdminBackend].
func (b *Backend) AcceptAnswers(ctx context.Context, revision segue.Revision, r admin.AcceptAnswersRequest) (admin.Rollout, error) {
	accept := b.acceptDifferences

	b.Cluster.Table(func(t *ownership.Table) {
		if ro, ok := t.Rollout(revision); ok && len(gates.Regressions(t, ro)) > 0 {
			accept = b.acceptRegressions
		}
	})

	all, err := accept(ctx, revision, r.Only)
	if err != nil {
		return admin.Rollout{}, err
	}

	if all {
		if err := b.retryRelease(ctx, revision); err != nil && !errors.Is(err, segue.ErrRefused) { // a manual rollout refuses the retry
			return admin.Rollout{}, err
		}
	}

	return b.rollout(ctx, revision, func(*ownership.Rollout) bool { return true })
}

// acceptDifferences accepts what the gate "answers" has found, and reports whether nothing is left.
func (b *Backend) acceptDifferences(ctx context.Context, revision segue.Revision, only []string) (all bool, err error) {
	err = b.writeEntry(ctx, revision, func(t *ownership.Table) (answers.Entry, error) {
		ro, ok := t.Rollout(revision)
		if !ok {
			return answers.Entry{}, fmt.Errorf("rollout %d does not exist: %w", revision, segue.ErrNotFound)
		}

		e, ok := answers.EntryOf(t, ro)
		if !ok || e.Report.Verdict != admin.AnswersFail {
			return e, fmt.Errorf("rollout %d was not stopped by the gate answers, or by a fall in successes that can be accepted; "+
				"see segue rollout status %d: %w", revision, revision, segue.ErrRefused)
		}

		err := e.Accept(only)
		all = len(answers.Unexpected(&e.Report)) == 0

		return e, err
	})

	return all, err
}

// acceptRegressions accepts what the gate "errors" has found, and reports whether nothing is left.
func (b *Backend) acceptRegressions(ctx context.Context, revision segue.Revision, only []string) (all bool, err error) {
	var note notes.Note[[]admin.Regression]

	// Only a rollout that has ended can be retried.
	err = b.Cluster.Until(ctx, func(t *ownership.Table) bool {
		note = notes.Regressions.Of(revision).Read(t)
		ro, ok := t.Rollout(revision)

		return !ok || ro.Phase.Ended()
	})
	if err != nil || len(note.Value) == 0 {
		return false, fmt.Errorf("rollout %d is still rolling back; accept it afterwards: %w", revision, segue.ErrRetry)
	}

	list, err := gates.Accept(note.Value, only)
	if err == nil {
		_, err = note.Update(ctx, b.Cluster, list)
	}

	return !slices.ContainsFunc(list, func(r admin.Regression) bool { return !r.Accepted }), err
}
