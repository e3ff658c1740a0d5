package admin

import "context"

// A DiffRequest compares a [KeptBackup] with the running processes. Without Keys, Prefixes and Kinds, it compares all.
type DiffRequest struct {
	BackupRef

	Keys     []string `json:"keys,omitempty"`     // KIND/KEY
	Prefixes []string `json:"prefixes,omitempty"` // KIND/PREFIX
	Kinds    []string `json:"kinds,omitempty"`
	// Changed limits the result to the processes in which any of these fields differs, each as in [FieldDiff] or a leading part of that.
	Changed []string `json:"changed,omitempty"`
}

// A Diff says how the running processes differ from a backup. Both states are converted to the release of the responding node.
type Diff struct {
	Backup    KeptBackup `json:"backup"`
	Unchanged uint64     `json:"unchanged"` // with DiffRequest.Changed: those in which the fields do not differ
	Changed   uint64     `json:"changed"`
	Created   uint64     `json:"created"`
	Ended     uint64     `json:"ended"`
	Unknown   uint64     `json:"unknown"`
	// Fields are sorted by name.
	Fields []FieldDiff `json:"fields"`
	// Processes names up to 5,000 of those that differ, sorted. In a large result, some lack their Changes.
	Processes []ProcessDiff `json:"processes"`
}

// A FieldDiff counts the processes in which a field differs.
type FieldDiff struct {
	Field     string `json:"field"` // the kind and the path to the field, up to any map or list, as in account.Owner.Name
	Processes uint64 `json:"processes"`
	// Example is one of those processes. Before and After are a value that differs in its field, as in [StateChange].
	Example string `json:"example"`
	Before  string `json:"before,omitempty"`
	After   string `json:"after,omitempty"`
}

// A Change says what has happened to a process since a backup.
type Change string

// The changes.
const (
	ChangeState   Change = "changed"
	ChangeCreated Change = "created"
	ChangeEnded   Change = "ended"
	ChangeUnknown Change = "unknown" // one of the two states cannot be read
)

// A ProcessDiff describes a process that differs from a backup.
type ProcessDiff struct {
	Process string `json:"process"` // address
	Change  Change `json:"change"`
	Reason  string `json:"reason,omitempty"` // for ChangeUnknown
	// Changes lists the first 10 differences. A masked field that differs has its placeholder as both values.
	Changes     []StateChange `json:"changes,omitempty"`
	ChangeCount int           `json:"change_count,omitempty"`
}

// DiffBackup compares a kept backup with the running processes, and changes nothing. It calls progress, if not nil, every few seconds.
func (c *Client) DiffBackup(ctx context.Context, r DiffRequest, progress func(string)) (Diff, error) {
	return await[Diff](ctx, c, "/v1/backups/diff", r, progress)
}
