package admin

import (
	"context"
	"encoding/json"
	"net/http"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/httpapi/apiwire"
)

// A Condition says whether a process has a state, and if not, why.
type Condition string

// The conditions of a process.
const (
	ConditionLive     Condition = "live"
	ConditionEnded    Condition = "ended"    // only its undelivered messages remain
	ConditionPoisoned Condition = "poisoned" // a handler panicked; its state may be half changed
	ConditionParked   Condition = "parked"   // its owner's release cannot read its state
	ConditionStaged   Condition = "staged"   // it waits for a restore to finish
)

// ProcessDetail describes a process between two turns.
type ProcessDetail struct {
	Process   string    `json:"process"` // address
	Condition Condition `json:"condition"`
	Reason    string    `json:"reason,omitempty"` // why the state is missing, may be damaged or cannot move
	// ETag identifies the current Condition and State, so that a [PutRequest] can detect a change in between. It
	// is empty if the process is live but its state cannot be shown.
	ETag          string `json:"etag"`
	Version       uint64 `json:"version"`        // counts the turns that were not queries
	SchemaVersion uint32 `json:"schema_version"` // 0 without a state
	Bytes         int    `json:"bytes"`          // size of the encoded state; estimated if the state cannot be shown

	Shard      segue.ShardID `json:"shard"`
	Owner      string        `json:"owner"`            // node name
	Release    string        `json:"release"`          // of the owner
	Mirror     string        `json:"mirror,omitempty"` // name of the in-sync mirror
	Quarantine *Process      `json:"quarantine,omitempty"`

	Queue       int             `json:"queue"`  // requests and due timers that wait for a turn
	Timers      []Timer         `json:"timers"` // the earliest 100
	TimerCount  int             `json:"timer_count"`
	Outbox      []OutboxMessage `json:"outbox"` // the oldest 100
	OutboxCount int             `json:"outbox_count"`
	DeadLetters int             `json:"dead_letters"`

	// State is the state as JSON, or nil if there is none to show. Masked fields are placeholders. Integers beyond
	// 53 bits are strings, because many JSON parsers would round them.
	State json.RawMessage `json:"state,omitempty"`
}

// A Timer is a pending timer, without the content of its message.
type Timer struct {
	ID       string `json:"id"`
	Message  string `json:"message"`
	DueMS    int64  `json:"due_ms"`              // from now; negative if it is overdue
	PeriodMS int64  `json:"period_ms,omitempty"` // 0 if it fires once
}

// An OutboxMessage is an undelivered message, without its content.
type OutboxMessage struct {
	To      string `json:"to"`
	Message string `json:"message"`
	Bytes   int    `json:"bytes"`
}

// A PutRequest replaces the state of a process, or creates the process.
type PutRequest struct {
	Process string          `json:"process"` // address. Required.
	State   json.RawMessage `json:"state"`   // as in [ProcessDetail]. Required.
	// ETag comes from the [ProcessDetail] that was edited. If it is empty, the process must have no state.
	ETag string `json:"etag,omitempty"`
	// SchemaVersion is the version of State. If it is set, an owner with another version refuses the request.
	SchemaVersion uint32 `json:"schema_version,omitempty"`
	Force         bool   `json:"force,omitempty"` // ignore ETag, and overwrite any change since the state was read
	DryRun        bool   `json:"dry_run,omitempty"`
}

// A PatchRequest changes chosen fields of a live process in one turn.
type PatchRequest struct {
	Process string `json:"process"` // address. Required.
	// Patch is merged into the state as [ProcessDetail] shows it. JSON objects are merged member by member, and
	// any other value replaces the old one. Null clears a field or removes a map entry. Required.
	Patch  json.RawMessage `json:"patch"`
	ETag   string          `json:"etag,omitempty"` // if set, it must match the current state
	DryRun bool            `json:"dry_run,omitempty"`
}

// A PutResult says what a [PutRequest] or [PatchRequest] changed, or would change.
type PutResult struct {
	Process string    `json:"process"`
	DryRun  bool      `json:"dry_run"`
	Before  Condition `json:"before"` // [ConditionEnded] if the process did not exist
	// Changes lists the first 100 differences. It is empty if the former state could not be shown as JSON.
	Changes     []StateChange `json:"changes"`
	ChangeCount int           `json:"change_count"`
}

// A StateChange is one difference between two states. Its values are JSON, cut off after 512 bytes.
type StateChange struct {
	Path   string `json:"path"`             // in the syntax of jq
	Before string `json:"before,omitempty"` // empty if the value was added
	After  string `json:"after,omitempty"`  // empty if it was removed
}

// A CallRequest sends a message to a process, as a gateway does.
type CallRequest struct {
	Process   string          `json:"process"` // address. Required.
	Message   string          `json:"message"` // name. Required.
	Body      json.RawMessage `json:"body,omitempty"`
	RequestID string          `json:"request_id,omitempty"` // idempotency key
}

// A CallResult is the outcome of a [CallRequest].
type CallResult struct {
	Owner string          `json:"owner"` // node name
	Reply json.RawMessage `json:"reply"` // with placeholders for masked fields
}

// A DeleteRequest selects processes by Process, by Kind and Prefix, or by Kind and All.
type DeleteRequest struct {
	Process string `json:"process,omitempty"` // address
	Kind    string `json:"kind,omitempty"`
	Prefix  string `json:"prefix,omitempty"` // of the keys
	All     bool   `json:"all,omitempty"`
	DryRun  bool   `json:"dry_run,omitempty"`
}

// GetProcess describes a process and returns its state. It neither creates nor activates the process.
func (c *Client) GetProcess(ctx context.Context, process segue.Address) (ProcessDetail, error) {
	return fetch[ProcessDetail](ctx, c, http.MethodGet, apiwire.StatePrefix+apiwire.ProcessPath(process), nil)
}

// PutProcess replaces the state of a process. The error matches [segue.ErrRefused] if the process
// has changed since it was read, and [segue.ErrBadRequest] if the state is invalid.
func (c *Client) PutProcess(ctx context.Context, r PutRequest) (PutResult, error) {
	return fetch[PutResult](ctx, c, http.MethodPost, "/v1/processes/put", r)
}

// PatchProcess changes chosen fields of a process. The changes in the result are computed just before the turn
// that applies the patch. Errors are those of [Client.PutProcess].
func (c *Client) PatchProcess(ctx context.Context, r PatchRequest) (PutResult, error) {
	return fetch[PutResult](ctx, c, http.MethodPost, "/v1/processes/patch", r)
}

// CallProcess sends a message to a process and returns the reply.
func (c *Client) CallProcess(ctx context.Context, r CallRequest) (CallResult, error) {
	return fetch[CallResult](ctx, c, http.MethodPost, "/v1/processes/call", r)
}

// DeleteProcesses deletes processes and returns their addresses, unordered. After an error, the
// list has those that are known to be deleted, and the request can be repeated for the rest.
func (c *Client) DeleteProcesses(ctx context.Context, r DeleteRequest) ([]string, error) {
	deleted := []string{}

	for l, err := range fetchLines[keyLine](ctx, c, http.MethodPost, "/v1/processes/delete", r) {
		if l.Problem != nil {
			err = &ProblemError{Problem: *l.Problem}
		}

		if err != nil {
			return deleted, err
		}

		deleted = append(deleted, l.Process)
	}

	return deleted, nil
}
