package api

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/cluster/rollout"
	"github.com/segue-cluster/segue/internal/shard/notes"
	"github.com/segue-cluster/segue/node/internal/core/codec"
)

// Advance proposes the command that decide derives from the table, unless decide reports done. It calls decide
// again if the rollout has changed its phase in the meantime.
func (b *Backend) Advance(ctx context.Context, decide func(t *ownership.Table) (cmd ownership.RolloutAdvance, done bool, err error)) error {
	for {
		var (
			cmd  ownership.RolloutAdvance
			done bool
			err  error
		)

		b.Cluster.Table(func(t *ownership.Table) { cmd, done, err = decide(t) })

		if err != nil || done {
			return err
		}

		r, err := b.Cluster.Propose(ctx, cmd)
		err = errors.Join(err, r.Err())
		if err == nil {
			return nil
		}

		if refused, ok := errors.AsType[*ownership.RefusedError](err); !ok || refused.Refusal != ownership.RefusedPhase {
			return err
		}

		if err := b.Cluster.Until(ctx, func(t *ownership.Table) bool { return t.Index >= r.Index }); err != nil {
			return fmt.Errorf("rollout %d changed concurrently: %w: %w", cmd.Revision, segue.ErrRefused, err)
		}
	}
}

// auditMessage formats an action with its actor and reason.
func auditMessage(did, actor, reason string) string {
	return codec.Clip(did + " " + attribution(actor, reason))
}

func attribution(actor, reason string) string {
	if reason == "" {
		return "by " + actor
	}

	return "by " + actor + ": " + reason
}

// AbortRollout implements [httpapi.AdminBackend].
func (b *Backend) AbortRollout(ctx context.Context, revision segue.Revision, r admin.AbortRequest) (admin.Rollout, error) {
	err := b.Advance(ctx, func(t *ownership.Table) (cmd ownership.RolloutAdvance, done bool, err error) {
		if k := len(t.Rollouts); revision == 0 && k > 0 {
			revision = t.Rollouts[k-1].Revision
		}

		if ro, ok := t.Rollout(revision); ok && ro.Back() {
			return cmd, true, nil // already rolling back
		}

		cmd, err = rollout.Abort(t, revision, auditMessage("aborted", r.Actor, r.Reason), b.Lifecycle.Time().UnixMilli())

		return cmd, false, err
	})
	if err != nil {
		return admin.Rollout{}, err
	}

	return b.rollout(ctx, revision, func(ro *ownership.Rollout) bool { return ro.Back() || ro.Phase.Ended() })
}

// FinalizeRollout implements [httpapi.AdminBackend].
func (b *Backend) FinalizeRollout(ctx context.Context, revision segue.Revision) (admin.Rollout, error) {
	err := b.Advance(ctx, func(t *ownership.Table) (cmd ownership.RolloutAdvance, done bool, err error) {
		if ro, ok := t.Rollout(revision); ok && ro.Bake > 0 && (ro.Phase == ownership.Finalizing || ro.Phase == ownership.Completed) {
			return cmd, true, nil // a repeated request
		}

		cmd, err = rollout.Finalize(t, revision, b.Lifecycle.Time().UnixMilli())

		return cmd, false, err
	})
	if err != nil {
		return admin.Rollout{}, err
	}

	baked := func(ro *ownership.Rollout) bool { return ro.Phase != ownership.Baking }

	ro, err := b.rollout(ctx, revision, baked)
	if err != nil || !ro.Automatic {
		return ro, err
	}

	if err := notes.Trial.Of(revision).Set(ctx, b.Cluster, false); err != nil {
		return admin.Rollout{}, err
	}

	return b.rollout(ctx, revision, baked)
}

// PauseRollout implements [httpapi.AdminBackend].
func (b *Backend) PauseRollout(ctx context.Context, revision segue.Revision, r admin.PauseRequest) (admin.Rollout, error) {
	var before ownership.Rollout

	err := b.Advance(ctx, func(t *ownership.Table) (cmd ownership.RolloutAdvance, done bool, err error) {
		if ro, ok := t.Rollout(revision); ok {
			before = *ro
		}

		cmd, err = rollout.Pause(t, revision, auditMessage("paused", r.Actor, r.Reason), b.Lifecycle.Time().UnixMilli())

		return cmd, before.Phase == ownership.Paused, err
	})
	if err != nil {
		return admin.Rollout{}, err
	}

	return b.rollout(ctx, revision, func(ro *ownership.Rollout) bool { return ro.Phase == ownership.Paused || left(ro, &before) })
}

// ResumeRollout implements [httpapi.AdminBackend].
func (b *Backend) ResumeRollout(ctx context.Context, revision segue.Revision, r admin.ResumeRequest) (admin.Rollout, error) {
	var before ownership.Rollout

	goOn, did := rollout.Resume, "resumed"
	if r.Full {
		goOn, did = rollout.Promote, "promoted"
	}

	again := false
	err := b.Advance(ctx, func(t *ownership.Table) (cmd ownership.RolloutAdvance, done bool, err error) {
		if ro, ok := t.Rollout(revision); ok {
			before = *ro
		}

		goesOn := before.Phase == ownership.Progressing && (!r.Full || before.Stage+1 == len(before.Stages))
		again = goesOn || before.Resumed == r.RequestID
		if again {
			return cmd, true, nil
		}

		cmd, err = goOn(t, revision, b.Lifecycle.Time().UnixMilli())
		cmd.Message = auditMessage(did, r.Actor, r.Reason)
		cmd.Request = r.RequestID

		return cmd, false, err
	})
	if err != nil {
		return admin.Rollout{}, err
	}

	return b.rollout(ctx, revision, func(ro *ownership.Rollout) bool { return again || left(ro, &before) })
}

// left reports whether ro has left the phase or stage that it had in before, even if it has since returned to it.
func left(ro, before *ownership.Rollout) bool {
	return ro.Phase != before.Phase || ro.Stage != before.Stage || ro.Updated != before.Updated
}

// supersedeWait is how long a request waits for the superseded rollout to end. It then fails with a retryable
// error that reports the progress.
const supersedeWait = 3 * time.Second

// supersede ends the active rollout, so that another one can start.
func (b *Backend) supersede(ctx context.Context, req rollout.Request) error {
	err := b.Advance(ctx, func(t *ownership.Table) (ownership.RolloutAdvance, bool, error) {
		return rollout.Supersede(t, req, attribution(req.Actor, req.Reason), b.Lifecycle.Time().UnixMilli())
	})
	if err != nil {
		return err
	}

	wait, cancel := context.WithTimeout(ctx, supersedeWait)
	defer cancel()

	var going error

	err = b.Cluster.Until(wait, func(t *ownership.Table) bool {
		ro, busy := t.Active()
		if !busy || ro.Request == req.ID {
			return true
		}

		share := rollout.ShareOf(t, ro.To)
		going = fmt.Errorf("waiting for rollout %d to %s to end: it is %s, with %d of %d shards on that release: %w",
			ro.Revision, ro.To, ro.Phase, share.At, share.Total, segue.ErrRetry)

		return false
	})
	if err != nil && wait.Err() != nil {
		return going
	}

	return err
}
