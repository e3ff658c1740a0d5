package api

import (
	"context"
	"fmt"
	"sync/atomic"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/node/internal/core/job"
)

// backUpBefore waits for the backup before a rollout. It returns why there is none, which does not keep the rollout from starting.
func (b *Backend) backUpBefore(ctx context.Context, revision segue.Revision, to string) (failure string, _ error) {
	return awaitChecks(ctx, b.Jobs, &b.backups, fmt.Sprint(revision, " ", to), func(ctx context.Context) (string, error) {
		var copied atomic.Uint64

		defer job.Step(ctx, func(context.Context) string { return fmt.Sprintf("backed up %d processes", copied.Load()) })()

		failure := b.Archive.BeforeRollout(ctx, revision, to, copied.Store)
		if ctx.Err() != nil {
			return "", fmt.Errorf("the backup before the rollout was interrupted: %w", segue.ErrRetry)
		}

		return failure, nil
	})
}
