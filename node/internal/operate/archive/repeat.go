package archive

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/file/backupfile"
	"github.com/segue-cluster/segue/internal/shard/notes"
	"github.com/segue-cluster/segue/node/internal/operate/backup"
)

// Safeguard returns the backup that undoes a restore, or an error if the restore must not begin without one. If the restore repeats an
// unfinished one, that is the backup from before the first attempt: a new one would lack the staged processes, and have the restored
// state of others.
func (k *Keeper) Safeguard(ctx context.Context, from string, scope *backupfile.Scope) (undo backup.Undo, err error) {
	first := notes.Backups.Current(k.Cluster).Value.Restore
	if first.From != "" {
		k.amend(ctx, func(o *notes.BackupOutcome) { o.Interrupted = first })
	}

	if first.From == from && k.Lifecycle.Time().Sub(time.UnixMilli(first.At)) < outcomeLasts {
		all, some, err := k.covers(ctx, first.Undo, scope)
		if all {
			return backup.Undo{ID: first.Undo}, nil
		}

		if some || err != nil { // staged processes do not serve until the restore is complete
			return backup.Undo{Missing: k.backUpRest(ctx, scope, first.Undo, err).Error()}, nil
		}
	}

	if !k.skipped() {
		undo.ID, err = k.BeforeRestore(ctx, scope)
	}

	switch {
	case errors.Is(err, errNotKept):
		return backup.Undo{Missing: err.Error()}, nil
	case undo.ID == "" && k.skipped():
		undo.Missing = skippedByOperator
	case undo.ID == "":
		return undo, fmt.Errorf("nothing was restored, because the backup before the restore failed: %w; repeat the restore; %s: %w",
			err, howToSkip, segue.ErrRefused)
	}

	k.amend(ctx, func(o *notes.BackupOutcome) {
		o.Restore, o.Skip = notes.UnfinishedRestore{From: from, Undo: undo.ID, At: k.Lifecycle.Time().UnixMilli()}, notes.BackupSkip{}
	})

	return undo, nil
}

// Restored records that the restore of a backup has succeeded, so that the next one takes its own backup.
func (k *Keeper) Restored(ctx context.Context, from string) {
	if notes.Backups.Current(k.Cluster).Value.Restore.From == from {
		k.amend(ctx, func(o *notes.BackupOutcome) { o.Restore = notes.UnfinishedRestore{} })
	}
}

// backUpRest saves the processes that an interrupted restore has not replaced yet, and returns why no single backup undoes the restore.
func (k *Keeper) backUpRest(ctx context.Context, scope *backupfile.Scope, first string, unusable error) error {
	const interrupted = "an interrupted restore may have replaced some processes already"

	id, err := k.BeforeRestore(ctx, scope)
	if unusable != nil {
		err = unusable
	}

	if err != nil {
		return fmt.Errorf("%s: %w", interrupted, err)
	}

	return fmt.Errorf("%s; to undo both, restore backup %s and then %s", interrupted, id, first)
}

// covers reports whether a backup has all processes of a scope, and whether it may have some.
func (k *Keeper) covers(ctx context.Context, id string, scope *backupfile.Scope) (all, some bool, _ error) {
	if id == "" {
		return false, false, errors.New("its backup failed")
	}

	from, err := k.find(ctx, admin.BackupRef{Backup: id})
	if err != nil {
		return false, false, err
	}

	err = k.pass(ctx, from, "", func(string) {}, func(in *backupfile.Reader) error {
		has := &in.Header.Scope
		keys, patterns := common(scope.Keys, has.Keys), common(scope.Prefixes, has.Prefixes)+common(scope.Kinds, has.Kinds)

		all = has.All() || (!scope.All() && keys+patterns == len(scope.Keys)+len(scope.Prefixes)+len(scope.Kinds))
		some = keys > 0 || scope.All() || len(scope.Prefixes)+len(scope.Kinds)+len(has.Prefixes)+len(has.Kinds) > 0

		return nil
	})

	return all, some, err
}

// common counts the elements of a list that another has too.
func common(list, other []string) (n int) {
	slices.Sort(other)

	for _, s := range list {
		if _, found := slices.BinarySearch(other, s); found {
			n++
		}
	}

	return n
}
