package archive

import (
	"context"
	"fmt"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/shard/notes"
	"github.com/segue-cluster/segue/internal/shard/rights"
	"github.com/segue-cluster/segue/internal/text/wiretext"
)

const (
	skippedByOperator = "an operator skipped it"
	howToSkip         = "to go on without it, run: segue backups skip"
)

// Skip implements [httpapi.Archive].
func (k *Keeper) Skip(ctx context.Context) (admin.SkippedBackup, error) {
	var note notes.Note[notes.BackupOutcome]

	until := k.Lifecycle.Time().Add(outcomeLasts)

	k.Cluster.Table(func(t *ownership.Table) {
		note = notes.Backups.Read(t)
		note.Value.Skip = notes.BackupSkip{Rollout: t.NextRevision(), Until: until.UnixMilli()}
	})

	_, err := note.Update(ctx, k.Cluster, note.Value)

	return admin.SkippedBackup{Until: time.UnixMilli(note.Value.Skip.Until)}, err
}

// skipped reports whether an operator has exempted the next rollout or restore from its backup.
func (k *Keeper) skipped() (skipped bool) {
	now := k.Lifecycle.Time().UnixMilli()

	k.Cluster.Table(func(t *ownership.Table) {
		skip := notes.Backups.Read(t).Value.Skip
		skipped = skip.Rollout == t.NextRevision() && now < skip.Until
	})

	return skipped
}

// Forgo records that a rollout of this node's release gets no backup, because it ends an outage. It returns that reason, or "" if no
// backup is missing.
func (k *Keeper) Forgo(ctx context.Context, revision segue.Revision, to string) (missing string) {
	result, known := k.outcome(revision, to)
	if !known && k.Keep > 0 {
		result.Failure = "the release that it replaces is down"
		k.record(ctx, &Order{Occasion: rolloutOccasion(revision, to)}, result)
	}

	return result.Failure
}

// held reports whether shards are with a release that may not serve them. Only a rollout ends that outage.
func (k *Keeper) held() (held bool) {
	k.Cluster.Table(func(t *ownership.Table) {
		shards, _ := rights.Read(t).Unserved()
		held = shards > 0
	})

	return held
}

// lacksOwner reports whether the owner of a shard is down.
func (k *Keeper) lacksOwner() (lacks bool) {
	k.Cluster.Table(func(t *ownership.Table) { lacks = t.LacksOwner() })

	return lacks
}

// Awaited returns an error that matches [segue.ErrRetry] while a rollout waits because its backup has just failed.
func (k *Keeper) Awaited(revision segue.Revision, to string) error {
	if result, known := k.outcome(revision, to); known {
		return k.holdUp(result)
	}

	return nil
}

// holdUp returns an error if the result of a backup keeps its rollout from starting.
func (k *Keeper) holdUp(result Progress) error {
	if result.Failure == "" || result.Down || k.held() || k.skipped() {
		return nil
	}

	return fmt.Errorf("%s: the backup before the rollout failed, and will be tried again: %s; %s: %w",
		wiretext.WaitingForChecks, result.Failure, howToSkip, segue.ErrRetry)
}
