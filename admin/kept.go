package admin

import (
	"context"
	"encoding/json"
	"io"
	"net/http"
	"time"

	"github.com/segue-cluster/segue"
)

// A BackupReason says why the cluster has taken a backup.
type BackupReason string

// The reasons.
const (
	BeforeRollout BackupReason = "rollout"
	BeforeRestore BackupReason = "restore"
	Scheduled     BackupReason = "schedule" // at its interval, or after a backup has failed
)

// A KeptBackup is a backup that the cluster has taken by itself, and keeps on its nodes.
type KeptBackup struct {
	ID     string       `json:"id"`
	Reason BackupReason `json:"reason"`
	// Rollout and To are the rollout that was about to start, and its release.
	Rollout segue.Revision `json:"rollout,omitempty"`
	To      string         `json:"to,omitempty"`

	Releases  []string  `json:"releases"` // releases that owned shards
	Started   time.Time `json:"started"`
	Processes uint64    `json:"processes"`
	// Unread counts those of the processes that could not be read. The backup has them as poisoned ones without a state.
	Unread uint64 `json:"unread,omitempty"`
	Bytes  uint64 `json:"bytes"`
	// Incomplete is set if the cluster had unaccepted losses, and Partial if the backup has only what a restore changed.
	Incomplete bool     `json:"incomplete,omitempty"`
	Partial    bool     `json:"partial,omitempty"`
	Nodes      []string `json:"nodes"` // names of the nodes that have it
}

// KeptBackups lists the backups on the running nodes, newest first.
type KeptBackups struct {
	Backups     []KeptBackup `json:"backups"`
	Unreachable []string     `json:"unreachable,omitempty"` // members that may have more
	// Status is absent if no node takes backups.
	Status *BackupStatus `json:"status,omitempty"`
}

// BackupStatus summarizes the backups that a cluster takes by itself.
type BackupStatus struct {
	// Newest is the ID of the newest backup of all processes, and AgeMS its age. Both are absent if there is none.
	Newest string `json:"newest,omitempty"`
	AgeMS  int64  `json:"age_ms,omitempty"`
	Unread uint64 `json:"unread,omitempty"` // as in that [KeptBackup]
	// IntervalMS is 0 unless backups are scheduled. Overdue is set if the newest is older than two intervals and ten minutes.
	IntervalMS int64 `json:"interval_ms,omitempty"`
	Overdue    bool  `json:"overdue,omitempty"`
	// Failure says why the latest backup failed, and is empty if it succeeded.
	Failure string `json:"failure,omitempty"`
}

// A BackupRef names a [KeptBackup]. Exactly one field is set.
type BackupRef struct {
	Backup        string         `json:"backup,omitempty"` // ID
	BeforeRollout segue.Revision `json:"before_rollout,omitempty"`
}

// A SavedProcessRequest names a process in a [KeptBackup].
type SavedProcessRequest struct {
	BackupRef

	Process string `json:"process"` // address. Required.
}

// A SavedProcess is a process as a backup has it.
type SavedProcess struct {
	Backup    KeptBackup `json:"backup"`
	Process   string     `json:"process"` // address
	Condition Condition  `json:"condition"`
	Reason    string     `json:"reason,omitempty"` // why no state is shown
	// SchemaVersion is the version in which the state was saved.
	SchemaVersion uint32  `json:"schema_version"`
	Timers        []Timer `json:"timers"` // the earliest 100; their times count from the start of the backup
	// State is as in [ProcessDetail], converted to the release of the responding node.
	State json.RawMessage `json:"state,omitempty"`
}

// A KeptRestoreRequest restores processes of a [KeptBackup] into the running cluster. Its fields are those of [RestoreSelection],
// [RestoreOptions] and [DiffRequest], except that Timers defaults to [TimersOriginal].
type KeptRestoreRequest struct {
	BackupRef

	All           bool         `json:"all,omitempty"`
	Only          RestoreScope `json:"only,omitempty"`
	Keys          []string     `json:"keys,omitempty"`
	Prefixes      []string     `json:"prefixes,omitempty"`
	Kinds         []string     `json:"kinds,omitempty"`
	Changed       []string     `json:"changed,omitempty"`
	RemoveCreated bool         `json:"remove_created,omitempty"`

	DryRun         bool          `json:"dry_run,omitempty"`
	ParkUnreadable bool          `json:"park_unreadable,omitempty"`
	Timers         RestoreTimers `json:"timers,omitempty"`
}

// Backups lists the backups that the cluster keeps.
func (c *Client) Backups(ctx context.Context) (KeptBackups, error) {
	return fetch[KeptBackups](ctx, c, http.MethodGet, "/v1/backups", nil)
}

// A SkippedBackup is the result of [Client.SkipBackup].
type SkippedBackup struct {
	Until time.Time `json:"until"` // a rollout or restore that starts later gets its backup
}

// SkipBackup lets the next rollout or restore go ahead without its backup, if it starts within 10 minutes.
func (c *Client) SkipBackup(ctx context.Context) (SkippedBackup, error) {
	return fetch[SkippedBackup](ctx, c, http.MethodPost, "/v1/backups/skip", nil)
}

// SavedProcess returns a process as a kept backup has it. The error matches [segue.ErrNotFound] if the backup lacks it.
func (c *Client) SavedProcess(ctx context.Context, r SavedProcessRequest) (SavedProcess, error) {
	return await[SavedProcess](ctx, c, "/v1/backups/show", r, nil)
}

// RestoreKept is like [Client.Restore] for a backup that the cluster keeps. It calls progress, if not nil, every few seconds.
func (c *Client) RestoreKept(ctx context.Context, r KeptRestoreRequest, progress func(string)) (Restore, error) {
	return await[Restore](ctx, c, "/v1/backups/restore", r, progress)
}

// await sends a request whose response has lines of progress, and a last one with the result or a problem.
func await[T any](ctx context.Context, c *Client, path string, in any, progress func(string)) (none T, _ error) {
	type line struct {
		Progress string   `json:"progress"`
		Result   *T       `json:"result"`
		Problem  *Problem `json:"problem"`
	}

	for l, err := range fetchLines[line](ctx, c, http.MethodPost, path, in) {
		switch {
		case err != nil:
			return none, err
		case l.Problem != nil:
			return none, &ProblemError{Problem: *l.Problem}
		case l.Result != nil:
			return *l.Result, nil
		case progress != nil:
			progress(l.Progress)
		}
	}

	return none, c.transportError(ctx, io.ErrUnexpectedEOF)
}
