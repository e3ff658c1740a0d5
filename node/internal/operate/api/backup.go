package api

import (
	"context"
	"fmt"
	"sync/atomic"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/node/internal/core/job"
)

// backUpBefore waits for the backup before a rollout. It returns why there is none, which does not keep the rollout from starting.
func (b *Backend) backUpBefore(ctx context.Context, revision segue.Revision, to string) (failure string, _ error) {
	key := backupKey(revision, to)

	return awaitChecks(ctx, b.Jobs, &b.backups, key, func(ctx context.Context) (string, error) {
		var copied atomic.Uint64

		b.backingUp.Store(&key)
		defer b.backingUp.CompareAndSwap(&key, nil)

		defer job.Step(ctx, func(context.Context) string { return fmt.Sprintf("backed up %d processes", copied.Load()) })()

		failure := b.Archive.BeforeRollout(ctx, revision, to, copied.Store)
		if ctx.Err() != nil {
			return "", fmt.Errorf("the backup before the rollout was interrupted: %w", segue.ErrRetry)
		}

		return failure, nil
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

// awaitRunningBackup waits for the backup before a rollout to a release, if an earlier request has begun it.
func (b *Backend) awaitRunningBackup(ctx context.Context, to string) (err error) {
	if key, next := b.backingUp.Load(), b.nextRevision(); key != nil && *key == backupKey(next, to) {
		_, err = b.backUpBefore(ctx, next, to) // the start finds its outcome in the Raft log
	}

	return err
}
