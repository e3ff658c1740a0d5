package admin

import "net/url"

// A RestoreSelection chooses the processes of a backup that are restored into a running cluster. It selects those
// that match any of Keys, Prefixes and Kinds, or all processes if these three are empty. If they are, Only or All
// must be set.
type RestoreSelection struct {
	// Only limits the restore to processes that the cluster lacks. If it is empty, selected processes that exist
	// are replaced.
	Only     RestoreScope
	Keys     []string // KIND/KEY
	Prefixes []string // KIND/PREFIX
	Kinds    []string
	All      bool // select all processes
	// RemoveCreated also deletes the selected processes that the backup lacks. It needs a complete backup of this cluster.
	RemoveCreated bool
}

// A RestoreScope limits a restore to processes that the cluster lacks.
type RestoreScope string

// The scopes. Neither discards a write. RestoreLost replaces an existing process only with its newer state in a retained
// [Copy], and only if the process resumed from an older copy and has not been written since.
const (
	RestoreLost    RestoreScope = "lost"    // processes whose loss has not been accepted
	RestoreMissing RestoreScope = "missing" // all absent processes, including ended ones and accepted losses
)

// PartialRestore says what a restore into a running cluster changed, or would change.
type PartialRestore struct {
	Recreated RestoredProcesses `json:"recreated"` // lost or missing before
	Replaced  RestoredProcesses `json:"replaced"`  // their former state is discarded
	Kept      uint64            `json:"kept"`      // selected, but left as they are
	// Conflicts are kept processes that may lack writes of the retained copy, but were written after the loss or cannot be
	// compared with the copy. To replace one, select its key without a scope.
	Conflicts RestoredProcesses `json:"conflicts,omitzero"`
	// Reverted are those of the replaced processes that lose later writes: their state differs from the backup, or cannot be compared.
	// It is counted before the restore.
	Reverted *RestoredProcesses `json:"reverted,omitempty"`
	Removed  RestoredProcesses  `json:"removed,omitzero"` // created since the backup
	// Undo is the ID of the [KeptBackup] with the changed processes from just before the restore. To undo the restore, restore all
	// of it with RemoveCreated. NoUndo says why there is no such backup.
	Undo   string `json:"undo,omitempty"`
	NoUndo string `json:"no_undo,omitempty"`
}

// RestoredProcesses counts processes, and names the first 5,000 in order.
type RestoredProcesses struct {
	Count     uint64   `json:"count"`
	Processes []string `json:"processes,omitempty"`
}

// addTo sets the query parameters of a selection. A server that does not know them refuses the request.
func (s *RestoreSelection) addTo(q url.Values) {
	q.Set("only", string(s.Only))
	q["key"] = s.Keys
	q["prefix"] = s.Prefixes
	q["kind"] = s.Kinds

	for name, set := range map[string]bool{"all": s.All, "remove_created": s.RemoveCreated} {
		if set {
			q.Set(name, "true")
		}
	}
}
