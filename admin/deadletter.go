package admin

import (
	"context"
	"io"
	"maps"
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
	Process string    `json:"process"` // address of the sender, which keeps the dead letter
	To      string    `json:"to"`
	Message string    `json:"message"`
	Bytes   int       `json:"bytes"`
	At      time.Time `json:"at"` // when delivery failed
	Reason  string    `json:"reason"`
}

// WaitingMessages are one sender's messages to a receiver that keeps refusing the first of them. Their delivery is
// retried.
type WaitingMessages struct {
	Process string    `json:"process"` // the sender
	To      string    `json:"to"`
	Message string    `json:"message"` // name of the first message
	Count   int       `json:"count"`
	Since   time.Time `json:"since"` // when the node that now runs the sender first tried to deliver
	Reason  string    `json:"reason"`
}

// DeadLetters is a listing, ordered by sender and then from the oldest to the newest.
type DeadLetters struct {
	Letters []DeadLetter `json:"letters"`
	More    bool         `json:"more"`   // the listing was truncated
	Errors  []string     `json:"errors"` // one for each node or process that could not be queried
	// Waiting lists messages that are still being retried.
	Waiting []WaitingMessages `json:"waiting,omitempty"`
	// Next is the cursor to pass to [Client.FindDeadLetters] for the next page, or empty on the last page. Only
	// the first page has Waiting.
	Next string `json:"next,omitempty"`
}

// A DeadLetterFilter selects the dead letters that match all of its fields that are set.
type DeadLetterFilter struct {
	Process string `json:"process,omitempty"` // address of the sender; cannot be combined with Kind
	Kind    string `json:"kind,omitempty"`    // of the sender
	Prefix  string `json:"prefix,omitempty"`  // of the sender's key; requires Kind
	Handler string `json:"handler,omitempty"` // the name of the message
	Error   string `json:"error,omitempty"`   // a substring of [DeadLetter.Reason]
}

// DefaultDeadLetterRate is the default of [BulkDeadLetterRequest].Rate.
const DefaultDeadLetterRate = 500

// A BulkDeadLetterRequest selects dead letters of any number of senders.
type BulkDeadLetterRequest struct {
	DeadLetterFilter

	All    bool `json:"all,omitempty"`  // required if the filter is empty
	Rate   int  `json:"rate,omitempty"` // letters per second
	DryRun bool `json:"dry_run,omitempty"`
}

// A BulkDeadLetterResult is the progress or the outcome of a [BulkDeadLetterRequest].
type BulkDeadLetterResult struct {
	Count   int `json:"count"`   // letters that were requeued or discarded
	Senders int `json:"senders"` // processes that held these letters
	Failed  int `json:"failed"`  // senders that may still hold selected letters
}

// A DeadLetterAction is what an operator does with dead letters.
type DeadLetterAction string

// The actions, as they appear in URL paths.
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
	return c.FindDeadLetters(ctx, DeadLetterFilter{Process: process}, "")
}

// FindDeadLetters returns one page of dead letters. The cursor is empty, or Next of the previous page.
func (c *Client) FindDeadLetters(ctx context.Context, f DeadLetterFilter, cursor string) (DeadLetters, error) {
	query := url.Values{
		"process": {f.Process},
		"kind":    {f.Kind},
		"prefix":  {f.Prefix},
		"handler": {f.Handler},
		"error":   {f.Error},
		"cursor":  {cursor},
	}
	maps.DeleteFunc(query, func(_ string, values []string) bool { return values[0] == "" })

	return fetch[DeadLetters](ctx, c, http.MethodGet, "/v1/dead-letters?"+query.Encode(), nil)
}

// ResolveDeadLetters retries or discards dead letters.
func (c *Client) ResolveDeadLetters(ctx context.Context, action DeadLetterAction, r DeadLetterRequest) (DeadLetterResult, error) {
	return fetch[DeadLetterResult](ctx, c, http.MethodPost, "/v1/dead-letters/"+string(action), r)
}

// ResolveDeadLettersInBulk retries or discards the selected dead letters at a limited rate. It calls progress,
// which may be nil, every few seconds. A sender that fails does not stop the others. After an error, the result
// is what is known to be done, and the request can be repeated for the rest.
func (c *Client) ResolveDeadLettersInBulk(
	ctx context.Context, action DeadLetterAction, r BulkDeadLetterRequest, progress func(BulkDeadLetterResult),
) (last BulkDeadLetterResult, _ error) {
	type line struct {
		BulkDeadLetterResult

		Done    bool     `json:"done"`
		Problem *Problem `json:"problem"`
	}

	for l, err := range fetchLines[line](ctx, c, http.MethodPost, "/v1/dead-letters/bulk-"+string(action), r) {
		if err != nil {
			return last, err
		}

		last = l.BulkDeadLetterResult

		switch {
		case l.Problem != nil:
			return last, &ProblemError{Problem: *l.Problem}
		case l.Done:
			return last, nil
		case progress != nil:
			progress(last)
		}
	}

	return last, c.transportError(ctx, io.ErrUnexpectedEOF)
}
