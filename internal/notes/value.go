package notes

import (
	"encoding/hex"
	"strings"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
)

// A HookRun is the state of one hook of one rollout.
type HookRun struct {
	Release  string          `json:"release"` // the release that defines the hook
	Previous string          `json:"previous"`
	Undo     bool            `json:"undo,omitempty"` // the rollout goes from Release to Previous
	Target   string          `json:"target"`
	Portable bool            `json:"portable,omitempty"` // HTTP only, so another release can run it
	State    admin.HookState `json:"state"`
	Attempts int             `json:"attempts,omitempty"`
	Node     string          `json:"node,omitempty"`
	Inc      uint64          `json:"inc,omitempty"`     // incarnation of Node
	Started  int64           `json:"started,omitempty"` // Unix milliseconds
	Ended    int64           `json:"ended,omitempty"`
	Error    string          `json:"error,omitempty"`
}

// An AnswersResult is the result of the gate "answers" for one rollout.
type AnswersResult struct {
	Request string        `json:"request"` // the rollout's request ID, to detect a note left by an abandoned start
	Report  admin.Answers `json:"report"`
	// Withheld are the kinds with unexpected differences, unless the release already served shards.
	Withheld []string `json:"withheld,omitempty"`
}

// A Marker is the value of a note whose presence is the whole fact.
type Marker struct{}

// A WebhookCursor is the progress of the webhook, and names the incarnation that sends.
type WebhookCursor struct {
	Node segue.NodeID      `json:"node"`
	Inc  segue.Incarnation `json:"inc"`
	Done uint64            `json:"done"` // index of the last event that needs no further attempt
	// Sending is the index of the last event in the notification under way. A successor thus
	// repeats the same notification.
	Sending uint64 `json:"sending"`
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

// A Rewind is an incarnation's latest report that the store went back in time.
type Rewind struct {
	Count  int             // number of reports by the incarnation, including this one
	Shards []segue.ShardID // shards that lost writes; decoded in ascending order
}
