package shutdown

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/segue-cluster/segue/cluster"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
)

// flushTimeout bounds the wait for the store at a stop.
const flushTimeout = 10 * time.Second

// settle stops serving and syncs the store, so that the next start reports no possible loss.
func (dr *Drainer) settle(ctx context.Context) error {
	repairing, cancel := context.WithTimeout(ctx, flushTimeout)
	dr.Writer.AwaitRepairs(repairing)
	cancel()

	dr.freeze(ctx)

	d := dr.Lifecycle.Driver()
	if d == nil {
		return nil
	}

	d.Settle()

	syncing, cancel := context.WithTimeout(ctx, flushTimeout)
	defer cancel()

	if err := dr.Writer.Flush(syncing); err != nil {
		return fmt.Errorf("failed to sync the store at the stop; async writes may be lost: %w", err)
	}

	if err := dr.Writer.SaveIdleTimes(syncing); err != nil {
		dr.Log.WarnContext(ctx, "failed to store idle times; idle timeouts will restart", "err", err)
	}

	return dr.Writer.VerifyHeld(ctx)
}

// stopStored ends a durable node whose drain failed with cause. Its shards stay in the store.
func (dr *Drainer) stopStored(ctx context.Context, by time.Time, cause error) error {
	unsynced := dr.settle(ctx)

	// The settings accept the loss of kinds that are not durable, but not of writes that failed to reach the store.
	defer func() { dr.evidence.Consented = dr.evidence.Consented && unsynced == nil }()

	_, hosts := dr.Cluster.Remaining()
	local := dr.Writer.Policy.Storage == ownership.StorageLocal

	if local {
		dr.Cluster.Returns()
	}

	var unconfirmed error

	if dr.Restorer.Latest() != 0 || (dr.Writer.Policy.HasVolatile() && (dr.KeepState || hosts > 0)) { // some state is not in the store
		if err := dr.stopUndrained(ctx, by, cause); err != nil {
			return errors.Join(unsynced, err)
		}
	} else {
		dr.reportDiscard(ctx)
		unconfirmed = dr.resignStored(ctx, hosts, cause)
	}

	if !local || hosts == 0 {
		return unsynced
	}

	if dr.Cluster.Indispensable() {
		return errors.Join(unsynced, fmt.Errorf("the drain failed (%w); this node's shards are stored in %s and wait for it: %s",
			cause, dr.DataDir, ownership.AwaitAdvice(dr.Cluster.ID())))
	}

	return errors.Join(unsynced, unconfirmed)
}

// resignStored ends a node whose store has all the state that it is configured to keep.
func (dr *Drainer) resignStored(ctx context.Context, hosts int, cause error) error {
	if hosts > 0 || !errors.Is(cause, cluster.ErrNobody) {
		dr.Log.ErrorContext(ctx, "failed to hand off all shards; they stay in the store", "err", cause, "stays", dr.remaining())
	} else {
		dr.Log.InfoContext(ctx, "no other host remains; durable state stays in the store")
	}

	return dr.resign(ctx)
}
