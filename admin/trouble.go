package admin

import (
	"context"
	"net/http"
)

// TroubleCounts sums up the faults of single processes. They do not affect [Status.Health].
type TroubleCounts struct {
	Poisoned      uint64 `json:"poisoned"`
	Stuck         uint64 `json:"stuck"`
	FullMailboxes uint64 `json:"full_mailboxes"`
	DeadLetters   uint64 `json:"dead_letters"` // messages, not senders
}

// A FaultType says what is wrong with a process.
type FaultType string

// The types, most severe first.
const (
	FaultPoisoned    FaultType = "poisoned"     // a handler panicked; its state may be half changed
	FaultStuck       FaultType = "stuck"        // a turn has been running for at least 10 s
	FaultMailboxFull FaultType = "mailbox_full" // its queue was full and refused a request in the last 30 s
	FaultDeadLetters FaultType = "dead_letters" // it holds messages that could not be delivered
)

// A Fault is one problem of one process.
type Fault struct {
	Type    FaultType `json:"type"`
	Process string    `json:"process"` // address
	Node    string    `json:"node"`
	Detail  string    `json:"detail"`          // human-readable description; for a poisoned process, the panic
	Stack   string    `json:"stack,omitempty"` // of a stuck turn, when it was first detected
}

// Trouble lists the faults of processes.
type Trouble struct {
	Counts TroubleCounts `json:"counts"` // including faults that are not listed
	Faults []Fault       `json:"faults"` // sorted by type and address
	More   bool          `json:"more"`   // the list was truncated
	Errors []string      `json:"errors"` // one for each node that could not be queried
}

// Trouble asks all nodes for the faults of their processes. It works without a leader.
func (c *Client) Trouble(ctx context.Context) (Trouble, error) {
	return fetch[Trouble](ctx, c, http.MethodGet, "/v1/trouble", nil)
}
