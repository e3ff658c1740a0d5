package admin

import (
	"time"

	"github.com/segue-cluster/segue"
)

// Hook names a point in a rollout at which a release can act on systems outside the cluster.
type Hook string

// The hooks.
const (
	BeforeMove    Hook = "before_move"    // before the first shard moves; a failure prevents the rollout
	AfterFinalize Hook = "after_finalize" // once the rollout has completed and the old nodes have stopped
	AfterRollback Hook = "after_rollback" // once all state is back on the previous release
)

// HookState is the progress of a hook.
type HookState string

// The states of a hook.
const (
	HookPending   HookState = "pending"
	HookRunning   HookState = "running"
	HookSucceeded HookState = "succeeded"
	HookFailed    HookState = "failed"
	HookSkipped   HookState = "skipped" // a later rollout made it obsolete before it could run
)

// HookAttemptHeader is the request header that numbers the attempts of an HTTP hook, from 1.
const HookAttemptHeader = "Segue-Attempt"

// A HookCall is the argument of a hook function and the JSON body of an HTTP hook.
type HookCall struct {
	Hook Hook `json:"hook"`
	// Key is an idempotency key. It is the same for all attempts of one hook of one rollout.
	Key string `json:"key"`
	// Attempt counts from 1 for a function. In an HTTP body, which is the same for all attempts,
	// it is always 1; see [HookAttemptHeader].
	Attempt  int            `json:"attempt"`
	Cluster  string         `json:"cluster"`
	Revision segue.Revision `json:"revision"`
	// Release is the release that the hook belongs to, and Previous the one that it replaces.
	// For [AfterRollback], Release is the one that was rolled back.
	Release  string `json:"release"`
	Previous string `json:"previous"`
}

// A HookResult is the ledger entry of a hook.
type HookResult struct {
	Hook     Hook      `json:"hook"`
	State    HookState `json:"state"`
	Target   string    `json:"target"`         // what is called: "function" for a Go function, the scheme and host of a URL, or both
	Key      string    `json:"key"`            // see [HookCall]
	Node     string    `json:"node,omitempty"` // node that made the latest attempt
	Attempts int       `json:"attempts"`
	Started  time.Time `json:"started,omitzero"`
	Ended    time.Time `json:"ended,omitzero"`
	Message  string    `json:"message,omitempty"` // the error, or why the hook has not run
}
