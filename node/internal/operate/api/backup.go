package api

import (
	"context"
	"fmt"
	"sync/atomic"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/node/internal/core/job"
)

// backUpBefore waits for the backup before a rollout. If the rollout may start without one, missing says why there is none.
func (b *Backend) backUpBefore(ctx context.Context, revision segue.Revision, to string, urgent bool) (missing string, _ error) {
	if urgent { // it does not wait for the job of an earlier request either
		return b.Archive.Forgo(ctx, revision, to), nil
	}

	key := backupKey(revision, to)

	return awaitChecks(ctx, b.Jobs, &b.backups, key, func(ctx context.Context) (string, error) {
		var copied atomic.Uint64

		b.backingUp.Store(&key)
		defer b.backingUp.CompareAndSwap(&key, nil)

		defer job.Step(ctx, func(context.Context) string { return fmt.Sprintf("backed up %d processes", copied.Load()) })()

		missing, err := b.Archive.BeforeRollout(ctx, revision, to, copied.Store)
		if ctx.Err() != nil {
			return "", fmt.Errorf("the backup before the rollout was interrupted: %w", segue.ErrRetry)
		}

		return missing, err
	})
}

// withBackup is the [preflight.Wrapper] that lets one pass over the processes serve the rehearsal and the backup before a rollout.
// If a hook runs between those two, the backup must have what the hook writes.
func (b *Backend) withBackup(ctx context.Context, to string, rehearse func() (admin.Rehearsal, error)) (r admin.Rehearsal, err error) {
	if b.Hooks.MayRunBeforeMove(ctx, to) {
		return rehearse()
	}

	b.Archive.DuringRehearsal(ctx, b.nextRevision(), to, func() bool {
		r, err = rehearse()

		return err == nil && r.Result == admin.RehearsalPassed && (r.Answers == nil || r.Answers.Verdict != admin.AnswersFail)
	})

	return r, err
}

func backupKey(revision segue.Revision, to string) string { return fmt.Sprint(revision, " ", to) }

// awaitEarlierBackup waits for the backup before a rollout to a release, if an earlier request has begun it. It also returns an error
// while the failure of that backup holds the rollout up.
func (b *Backend) awaitEarlierBackup(ctx context.Context, to string) error {
	next := b.nextRevision()
	if key := b.backingUp.Load(); key == nil || *key != backupKey(next, to) {
		return b.Archive.Awaited(next, to)
	}

	_, err := b.backUpBefore(ctx, next, to, false) // the start finds its outcome in the Raft log

	return err
}
