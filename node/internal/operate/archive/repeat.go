package archive

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/base/clock"
	"github.com/segue-cluster/segue/internal/file/backupfile"
	"github.com/segue-cluster/segue/internal/shard/notes"
)

// Safeguard returns the ID of the backup that undoes a restore. If the restore repeats an unfinished one, that is the backup from
// before the first attempt: a new one would lack the staged processes, and have the restored state of others.
func (k *Keeper) Safeguard(ctx context.Context, from string, scope *backupfile.Scope) (string, error) {
	first := notes.Backups.Current(k.Cluster).Value.Restore

	if first.From == from && k.Lifecycle.Time().Sub(time.UnixMilli(first.At)) < outcomeLasts {
		switch repeats, err := k.covers(ctx, first.Undo, scope); {
		case err != nil:
			_, _ = k.BeforeRestore(ctx, scope) // it saves the processes that are not replaced yet, and reports its own failure

			return "", fmt.Errorf("an interrupted restore may have replaced some processes already: %w", err)
		case repeats:
			return first.Undo, nil
		}
	}

	id, err := k.BeforeRestore(ctx, scope)
	if !errors.Is(err, errNotKept) {
		k.noteRestore(ctx, notes.UnfinishedRestore{From: from, Undo: id, At: k.Lifecycle.Time().UnixMilli()})
	}

	return id, err
}

// Restored records that the restore of a backup has succeeded, so that the next one takes its own backup.
func (k *Keeper) Restored(ctx context.Context, from string) {
	if notes.Backups.Current(k.Cluster).Value.Restore.From == from {
		k.noteRestore(ctx, notes.UnfinishedRestore{})
	}
}

// covers reports whether a backup has all processes of a scope.
func (k *Keeper) covers(ctx context.Context, id string, scope *backupfile.Scope) (all bool, _ error) {
	if id == "" {
		return false, errors.New("its backup failed")
	}

	from, err := k.find(ctx, admin.BackupRef{Backup: id})
	if err != nil {
		return false, err
	}

	err = k.pass(ctx, from, "", func(string) {}, func(in *backupfile.Reader) error {
		has := &in.Header.Scope
		all = has.All() || (!scope.All() && subset(scope.Keys, has.Keys) && subset(scope.Prefixes, has.Prefixes) && subset(scope.Kinds, has.Kinds))

		return nil
	})

	return all, err
}

func subset(some, all []string) bool {
	all = slices.Sorted(slices.Values(all))

	return !slices.ContainsFunc(some, func(s string) bool {
		_, found := slices.BinarySearch(all, s)

		return !found
	})
}

func (k *Keeper) noteRestore(ctx context.Context, r notes.UnfinishedRestore) {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()

	for {
		note := notes.Backups.Current(k.Cluster)
		next := note.Value
		next.Restore = r

		_, err := note.Update(ctx, k.Cluster, next)
		if err == nil {
			return
		}

		if !clock.Pause(ctx, tick/4) {
			k.Log.WarnContext(ctx, "failed to record the progress of a restore", "err", err)

			return
		}
	}
}
