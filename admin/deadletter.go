package admin

import (
	"context"
	"net/http"
	"net/url"
	"time"
)

// MaxDeadLetters is the largest number of dead letters in one listing.
const MaxDeadLetters = 1000

// A DeadLetter is a message between processes that could not be delivered. The API does
// not expose its payload.
type DeadLetter struct {
	ID      string    `json:"id"`
	Process string    `json:"process"` // the sender, which holds it
	To      string    `json:"to"`
	Message string    `json:"message"`
	Bytes   int       `json:"bytes"`
	At      time.Time `json:"at"` // when delivery failed
	Reason  string    `json:"reason"`
}

// WaitingMessages are those of one sender to a receiver that keeps refusing the first of them.
// Their delivery is retried.
type WaitingMessages struct {
	Process string    `json:"process"` // the sender
	To      string    `json:"to"`
	Message string    `json:"message"` // the first one
	Count   int       `json:"count"`
	Since   time.Time `json:"since"` // the first attempt of the sender's current node
	Reason  string    `json:"reason"`
}

// DeadLetters is a listing, ordered by sender and then from the oldest to the newest.
type DeadLetters struct {
	Letters []DeadLetter `json:"letters"`
	More    bool         `json:"more"`   // the listing was truncated
	Errors  []string     `json:"errors"` // of nodes and processes that could not be asked
	// Waiting omits the senders on nodes of Segue 0.2.0.
	Waiting []WaitingMessages `json:"waiting,omitempty"`
}

// A DeadLetterAction is what an operator does with dead letters.
type DeadLetterAction string

// The actions, as they appear in paths.
const (
	RetryDeadLetters   DeadLetterAction = "retry"
	DiscardDeadLetters DeadLetterAction = "discard"
)

// A DeadLetterRequest selects dead letters of one sender, by either IDs or All.
type DeadLetterRequest struct {
	Process string   `json:"process"`
	IDs     []string `json:"ids,omitempty"`
	All     bool     `json:"all,omitempty"`
}

// A DeadLetterResult is the outcome of a [DeadLetterAction].
type DeadLetterResult struct {
	Count uint64 `json:"count"` // requeued or discarded
	Left  uint64 `json:"left"`  // still held by the process
}

// DeadLetters lists the dead letters of one sender, or of all if process is empty.
func (c *Client) DeadLetters(ctx context.Context, process string) (DeadLetters, error) {
	return fetch[DeadLetters](ctx, c, http.MethodGet, "/v1/dead-letters?process="+url.QueryEscape(process), nil)
}

// ResolveDeadLetters retries or discards dead letters.
func (c *Client) ResolveDeadLetters(ctx context.Context, action DeadLetterAction, r DeadLetterRequest) (DeadLetterResult, error) {
	return fetch[DeadLetterResult](ctx, c, http.MethodPost, "/v1/dead-letters/"+string(action), r)
}
