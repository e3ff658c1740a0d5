package apitest

import (
	"context"
	"encoding/json"
	"time"

	"github.com/segue-cluster/segue/admin"
)

// OneBackup is an [httpapi.Archive] with a backup from before rollout 1.
type OneBackup struct{}

func (OneBackup) kept() admin.KeptBackup {
	return admin.KeptBackup{
		ID: "20260102-120000-abcdef", Reason: admin.BeforeRollout, Rollout: 1, To: "1.0.1", Releases: []string{"1.0.0"},
		Started: time.Date(2026, 1, 2, 12, 0, 0, 0, time.UTC), Processes: 3, Unread: 1, Bytes: 2048, Nodes: []string{Name(1), Name(2)},
	}
}

// List implements [httpapi.Archive].
func (b OneBackup) List(context.Context) admin.KeptBackups {
	return admin.KeptBackups{
		Backups: []admin.KeptBackup{b.kept()}, Unreachable: []string{Name(3)},
		Status: &admin.BackupStatus{Newest: b.kept().ID, AgeMS: 1000, Failure: "no room"},
	}
}

// Skip implements [httpapi.Archive].
func (b OneBackup) Skip(context.Context) (admin.SkippedBackup, error) {
	return admin.SkippedBackup{Until: b.kept().Started}, nil
}

// Show implements [httpapi.Archive].
func (b OneBackup) Show(_ context.Context, r *admin.SavedProcessRequest, _ func(string)) (admin.SavedProcess, error) {
	return admin.SavedProcess{
		Backup: b.kept(), Process: r.Process, Condition: admin.ConditionLive, SchemaVersion: 1,
		Timers: []admin.Timer{{ID: "close", Message: "close", DueMS: 60_000}}, State: json.RawMessage(`{"Title":"Forest"}`),
	}, nil
}

// Diff implements [httpapi.Archive]. A title has an escape sequence.
func (b OneBackup) Diff(context.Context, *admin.DiffRequest, func(string)) (admin.Diff, error) {
	title := admin.StateChange{Path: ".Title", Before: `"Forest"`, After: "\"\x1b[2J\""}

	return admin.Diff{
		Backup: b.kept(), Changed: 1, Ended: 1, Unknown: 1,
		Fields: []admin.FieldDiff{
			{Field: "campaign.Title", Processes: 1, Example: "campaign/forest", Before: title.Before, After: title.After},
		},
		Processes: []admin.ProcessDiff{
			{Process: "campaign/forest", Change: admin.ChangeState, Changes: []admin.StateChange{title}, ChangeCount: 1},
			{Process: "campaign/lake", Change: admin.ChangeEnded},
			{Process: "campaign/odd", Change: admin.ChangeUnknown, Reason: "the backup has no state for it"},
		},
	}, nil
}

// Restore implements [httpapi.Archive].
func (b OneBackup) Restore(_ context.Context, r *admin.KeptRestoreRequest, _ func(string)) (admin.Restore, error) {
	kept, one := b.kept(), admin.RestoredProcesses{Count: 1, Processes: []string{"campaign/forest"}}

	partial := &admin.PartialRestore{Replaced: one, Reverted: &one}
	if r.RemoveCreated {
		partial.Removed = admin.RestoredProcesses{Count: 1, Processes: []string{"campaign/new"}}
	}

	if !r.DryRun {
		partial.Undo = "20260103-120000-ghijkl"
	}

	return admin.Restore{
		Phase: admin.RestoreDone, Percent: 100, Partial: partial,
		Backup: admin.Backup{
			ID: kept.ID, Cluster: "example", Releases: kept.Releases, Started: kept.Started, Processes: 3, Bytes: kept.Bytes,
		},
	}, nil
}
