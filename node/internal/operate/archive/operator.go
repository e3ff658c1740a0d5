package archive

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/file/backupfile"
	"github.com/segue-cluster/segue/node/internal/core/bulk"
	"github.com/segue-cluster/segue/node/internal/operate/backup"
)

// List implements [httpapi.Archive].
func (k *Keeper) List(ctx context.Context) admin.KeptBackups {
	s := k.survey(ctx)
	list := admin.KeptBackups{Unreachable: s.silent(""), Status: k.Status()}

	for _, f := range s.files() {
		list.Backups = append(list.Backups, k.sourceOf(s, &f, false).shown())
	}

	return list
}

func (s *source) shown() admin.KeptBackup {
	b := admin.KeptBackup{
		ID: s.ID, Reason: admin.BackupReason(s.Occasion.Reason), Rollout: s.Occasion.Rollout, To: s.Occasion.To,
		Releases: append([]string{}, s.Releases...), Started: s.Started.UTC(), Processes: s.Processes, Unread: s.Unread,
		Bytes: uint64(s.Bytes), Incomplete: s.Incomplete, Partial: s.Partial,
	}

	for _, h := range s.holders {
		b.Nodes = append(b.Nodes, h.Name)
	}

	slices.Sort(b.Nodes)

	return b
}

// find returns the backup that an operator has named.
func (k *Keeper) find(ctx context.Context, ref admin.BackupRef) (*source, error) {
	if (ref.Backup == "") == (ref.BeforeRollout == 0) {
		return nil, fmt.Errorf(`name either a backup or the rollout that it precedes; see "segue backups": %w`, segue.ErrBadRequest)
	}

	s := k.survey(ctx)
	rules := k.retention(s)

	for _, f := range s.files() {
		if f.ID == ref.Backup || (ref.BeforeRollout != 0 && f.Occasion.Rollout == ref.BeforeRollout && rules.precedes(&f)) {
			return k.sourceOf(s, &f, true), nil
		}
	}

	what, advice := fmt.Sprintf("%q", ref.Backup), `see "segue backups"`
	if ref.Backup == "" {
		what = fmt.Sprint("from before rollout ", ref.BeforeRollout)
	}

	if len(s.unreachable) > 0 {
		advice = "no answer came from " + strings.Join(s.silent(""), ", ")
	}

	return nil, fmt.Errorf("no running node has a backup %s; %s: %w", what, advice, segue.ErrRefused)
}

// pass reads a backup once, and reports the progress of an activity.
func (k *Keeper) pass(ctx context.Context, from *source, activity string, say func(string), use func(*backupfile.Reader) error) error {
	return k.read(ctx, from, func(in *bulk.RemoteFile) error {
		r, err := backupfile.NewReader(&progressReader{in: in, report: func(read int64) {
			say(fmt.Sprintf("%s: %d%%", activity, 100*read/max(from.Bytes, 1)))
		}})
		if err != nil {
			return err
		}

		return use(r)
	})
}

type progressReader struct {
	in     io.Reader
	read   int64
	report func(read int64)
}

// Read implements [io.Reader].
func (p *progressReader) Read(b []byte) (int, error) {
	n, err := p.in.Read(b)
	p.read += int64(n)
	p.report(p.read)

	return n, err
}

// Show implements [httpapi.Archive].
func (k *Keeper) Show(ctx context.Context, q *admin.SavedProcessRequest, say func(string)) (saved admin.SavedProcess, _ error) {
	from, err := k.find(ctx, q.BackupRef)
	if err != nil {
		return saved, err
	}

	err = k.pass(ctx, from, "searching", say, func(in *backupfile.Reader) (err error) {
		saved, err = k.Backups.Show(ctx, in, q.Process)

		return err
	})
	saved.Backup = from.shown()

	return saved, err
}

// Diff implements [httpapi.Archive].
func (k *Keeper) Diff(ctx context.Context, q *admin.DiffRequest, say func(string)) (admin.Diff, error) {
	from, err := k.find(ctx, q.BackupRef)
	if err != nil {
		return admin.Diff{}, err
	}

	var summary backup.Summary

	err = k.pass(ctx, from, "comparing", say, func(in *backupfile.Reader) error {
		summary = backup.Summary{}

		return k.Backups.Diff(ctx, in, q, summary.Add)
	})

	result := summary.Result()
	result.Backup = from.shown()

	return result, err
}

// Restore implements [httpapi.Archive].
func (k *Keeper) Restore(ctx context.Context, q *admin.KeptRestoreRequest, say func(string)) (result admin.Restore, _ error) {
	from, err := k.find(ctx, q.BackupRef)
	if err != nil {
		return result, err
	}

	selected, err := k.selection(ctx, from, q, say)
	if err != nil {
		return result, err
	}

	o := admin.RestoreOptions{
		DryRun: true, ParkUnreadable: q.ParkUnreadable, Select: selected, Timers: cmp.Or(q.Timers, admin.TimersOriginal),
	}

	restore := func(in *backupfile.Reader) (err error) {
		result, err = k.Backups.Restore(ctx, in, o, func(uint64) { say(string(admin.RestoreStarting)) })
		result.Backup = admin.Backup{
			ID: from.ID, Cluster: in.Header.Cluster, Releases: from.shown().Releases,
			Started: in.Header.Started, Expected: in.Header.Expected,
			Processes: in.Totals.Processes, Parked: in.Totals.Parked, Poisoned: in.Totals.Poisoned, Bytes: in.Totals.Bytes,
		}

		for _, l := range in.Header.Losses {
			result.Backup.Losses = append(result.Backup.Losses, admin.BackupLoss(l))
		}

		return err
	}

	err = k.pass(ctx, from, string(admin.RestoreChecking), say, restore)

	if checked := result.Partial; err == nil && !q.DryRun {
		o.DryRun = false

		err = k.pass(ctx, from, string(admin.RestoreStaging), say, restore)
		if err == nil {
			result.Partial.Reverted = checked.Reverted
		}
	}

	result.Phase, result.Percent = admin.RestoreDone, 100

	return result, err
}

// selection returns the processes that a request selects. It replaces changed fields by the keys of their processes.
func (k *Keeper) selection(
	ctx context.Context, from *source, q *admin.KeptRestoreRequest, say func(string),
) (*admin.RestoreSelection, error) {
	if len(q.Changed) == 0 {
		return &admin.RestoreSelection{
			All: q.All, Only: q.Only, Keys: q.Keys, Prefixes: q.Prefixes, Kinds: q.Kinds, RemoveCreated: q.RemoveCreated,
		}, nil
	}

	if q.Only != "" || q.RemoveCreated {
		return nil, fmt.Errorf("changed fields select only processes that exist now and in the backup; "+
			"restore missing ones and remove created ones separately: %w", segue.ErrBadRequest)
	}

	var (
		s       admin.RestoreSelection
		unknown string
	)

	err := k.pass(ctx, from, "comparing", say, func(in *backupfile.Reader) error {
		s.Keys = nil

		return k.Backups.Diff(ctx, in, &admin.DiffRequest{Keys: q.Keys, Prefixes: q.Prefixes, Kinds: q.Kinds, Changed: q.Changed},
			func(d *backup.Difference) {
				if d.Change == admin.ChangeState || d.Staged {
					s.Keys = append(s.Keys, d.Process.String())
				} else if d.Change == admin.ChangeUnknown {
					unknown = fmt.Sprintf(", but some such as %s cannot be compared (%s)", d.Process, d.Reason)
				}
			})
	})
	if err == nil && len(s.Keys) == 0 {
		err = fmt.Errorf(`no process differs from the backup in %q%s; see "segue backups diff": %w`, q.Changed, unknown, segue.ErrRefused)
	}

	return &s, err
}
