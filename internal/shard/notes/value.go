package notes

import (
	"encoding/hex"
	"strings"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
)

// A HookRun is the state of one hook of one rollout. A hook is a Go function or an HTTP request by which a release
// acts on external systems.
type HookRun struct {
	Release  string          `json:"release"` // the release that defines the hook
	Previous string          `json:"previous"`
	Undo     bool            `json:"undo,omitempty"` // the rollout goes from Release to Previous
	Target   string          `json:"target"`
	Portable bool            `json:"portable,omitempty"` // the hook is only an HTTP request, so another release can run it
	State    admin.HookState `json:"state"`
	Attempts int             `json:"attempts,omitempty"`
	Node     string          `json:"node,omitempty"`
	Inc      uint64          `json:"inc,omitempty"`     // incarnation of Node
	Started  int64           `json:"started,omitempty"` // Unix milliseconds
	Ended    int64           `json:"ended,omitempty"`
	Error    string          `json:"error,omitempty"`
}

// An AnswersResult is the result, for one rollout, of the gate "answers", which compares the behavior of both
// releases.
type AnswersResult struct {
	// Request is the rollout's request ID. The note is written before the rollout starts, so a different ID shows
	// that it belongs to an earlier request that never started its rollout.
	Request string        `json:"request"`
	Report  admin.Answers `json:"report"`
	// Withheld lists the kinds that the target release must not serve, because they behaved unexpectedly. It is
	// empty if that release already owned shards.
	Withheld []string `json:"withheld,omitempty"`
}

// A Marker is the value of a note whose presence is the whole fact.
type Marker struct{}

// A WebhookCursor records which incarnation posts the cluster's alerts to the webhook URL, and how far it has got.
type WebhookCursor struct {
	Node segue.NodeID      `json:"node"`
	Inc  segue.Incarnation `json:"inc"`
	Done uint64            `json:"done"` // index of the last event that needs no further attempt
	// Sending is the index of the last event in the request under way. A node that takes over uses it to resend
	// exactly the same batch of events.
	Sending uint64 `json:"sending"`
}

// A BackupOutcome says when a backup ended, and whether it failed.
type BackupOutcome struct {
	Rollout segue.Revision `json:"rollout,omitempty"` // the rollout that it was to precede
	To      string         `json:"to,omitempty"`      // the release of that rollout
	At      int64          `json:"at"`                // Unix milliseconds
	Failure string         `json:"failure,omitempty"`
	Down    bool           `json:"down,omitempty"`    // it failed because processes were not served
	Repeats int            `json:"repeats,omitempty"` // how many scheduled backups have failed since the first failure

	Restore UnfinishedRestore `json:"restore,omitzero"`
	// Interrupted is the last restore that was unfinished when another began. That one may not have completed it.
	Interrupted UnfinishedRestore `json:"interrupted,omitzero"`

	Skip BackupSkip `json:"skip,omitzero"`
}

// A BackupSkip is an operator's consent that the next rollout or restore gets no backup.
type BackupSkip struct {
	Rollout segue.Revision `json:"rollout"` // the next revision at that time
	Until   int64          `json:"until"`   // Unix milliseconds
}

// An UnfinishedRestore has passed its backup and may have replaced processes, but has not succeeded.
type UnfinishedRestore struct {
	From string `json:"from"`           // ID of the backup that it restores
	Undo string `json:"undo,omitempty"` // ID of the backup before it; empty if that failed
	At   int64  `json:"at"`             // Unix milliseconds
}

// A BuildID is a digest of a release's schemas, a space, and its name. Shared stores hold the same text.
type BuildID string

// NewBuildID returns the ID of a release whose schemas have a digest.
func NewBuildID(digest [8]byte, release string) BuildID {
	return BuildID(hex.EncodeToString(digest[:]) + " " + release)
}

// Release returns the name of the release.
func (b BuildID) Release() string {
	_, release, _ := strings.Cut(string(b), " ")

	return release
}

// A Position is the last commit of an incarnation to its store.
type Position struct {
	Commit uint64 // counted from 1
	Shared bool   // the store is shared, not embedded
}

// A Rewind is an incarnation's latest report that the store has lost commits that it had confirmed.
type Rewind struct {
	Count  int             // number of reports by the incarnation, including this one
	Shards []segue.ShardID // shards that lost writes; decoded in ascending order
}

// FailoverTimes is what an incarnation declares about its failover.
type FailoverTimes struct {
	// Setting is its --failover-after, which also says how soon it replaces a silent leader.
	Setting time.Duration `json:"setting_ns"`
	// Wait is the silence after which a leader may suspend it. It never serves for longer without a renewal.
	Wait time.Duration `json:"wait_ns"`
}
