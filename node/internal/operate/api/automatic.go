package api

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/cluster/rollout"
	"github.com/segue-cluster/segue/internal/shard/notes"
	"github.com/segue-cluster/segue/node/internal/release/autorollout"
)

var _ autorollout.Backend = (*Backend)(nil)

// CheckHeld implements [autorollout.Backend].
func (b *Backend) CheckHeld(ctx context.Context) (string, error) { return b.Preflight.CheckHeld(ctx) }

// StartAutomatic implements [autorollout.Backend].
func (b *Backend) StartAutomatic(ctx context.Context, req rollout.Request, failure string) error {
	if failure != "" {
		// The rollout has failed already, but still record the result of the gate "answers": the record keeps the
		// release from serving the kinds in which it behaves differently.
		if slices.Contains(req.Gates, admin.GateAnswers) {
			if _, err := b.passAnswers(ctx, &req, b.nextRevision()); err != nil && !errors.Is(err, segue.ErrRetry) {
				return err
			}
		}

		req.Gates = nil
		_, err := b.Begin(ctx, func(t *ownership.Table) (ownership.RolloutStart, segue.Revision, error) {
			return b.startCommand(t, req, failure)
		})

		return err
	}

	if req.Undoes == 0 && !req.Urgent {
		if err := b.Archive.Awaited(b.nextRevision(), req.To); err != nil {
			return err
		}
	}

	if err := b.Preflight.Check(ctx, req.To); err != nil {
		return err
	}

	if req.Undoes == 0 {
		if err := b.Preflight.CheckRoom(ctx, req.Auto.Replicas); err != nil {
			return err
		}
	}

	var err error
	req.Gates, _, err = b.Gates.Prepare(ctx, req.Gates)
	if err != nil { // warnings about gates without data are dropped; the readiness probe shows those gates
		return err
	}

	_, err = b.start(ctx, req, notes.ChosenShards{})

	return err
}

// RetryRollout implements [httpapi.AdminBackend].
func (b *Backend) RetryRollout(ctx context.Context, revision segue.Revision) (admin.Rollout, error) {
	retried, err := b.Hooks.Retry(ctx, revision)
	if err == nil && !retried {
		err = b.retryRelease(ctx, revision)
	}

	if err != nil {
		return admin.Rollout{}, err
	}

	return b.rollout(ctx, revision, func(*ownership.Rollout) bool { return true })
}

// retryRelease lets the nodes of a failed rollout's target start another one.
func (b *Backend) retryRelease(ctx context.Context, revision segue.Revision) error {
	var err error

	profiles := b.Cluster.Restricted()

	b.Cluster.Table(func(t *ownership.Table) { err = autorollout.CheckRetry(t.WithProfiles(profiles), revision) })

	if err != nil {
		return fmt.Errorf("retry: %w", err)
	}

	return notes.Retry.Of(revision).Set(ctx, b.Cluster, notes.Marker{})
}

// awaited returns what the new nodes of an automatic rollout need before they move its last shards or clients, or "".
func (b *Backend) awaited(ro *admin.RolloutSummary) (text string) {
	if !ro.Automatic || ro.Phase != admin.Gating || ro.Stage < slices.Index(ro.Stages, 100) {
		return ""
	}

	profiles := b.Cluster.Restricted()

	b.Cluster.Table(func(t *ownership.Table) {
		for id, p := range t.WithProfiles(profiles).Profiles {
			if t.Members[id].Release == ro.To {
				text = max(text, p.Preparing)
			}
		}
	})

	return text
}
