package admin

import (
	"context"
	"iter"
	"net/http"
	"net/url"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/httpapi/apiwire"
)

// Place is the location of a process address. The process need not exist.
type Place struct {
	// Owner is the entry of the process's shard in the ownership table. Its State is never [ShardLost], because
	// the shard's losses need not include this process. A quarantined process has its own entry in the table;
	// Owner is then that entry, with Shard set to the home shard.
	Owner

	Process string `json:"process"` // address
	// Quarantine is nil unless the process is quarantined.
	Quarantine *Process `json:"quarantine,omitempty"`
}

// Place locates a process without calling it.
func (c *Client) Place(ctx context.Context, process segue.Address) (Place, error) {
	return fetch[Place](ctx, c, http.MethodGet, apiwire.PlacePrefix+apiwire.ProcessPath(process), nil)
}

// ProcessState is the state of a quarantined process.
type ProcessState string

// The states of a quarantined process.
const (
	ProcessQuarantined ProcessState = "quarantined" // served by its previous owner until the move is retried
	ProcessReturning   ProcessState = "returning"   // moving to the owner of its shard
	ProcessUnread      ProcessState = "unread"      // stored on a node that cannot decode it; unavailable
	ProcessLost        ProcessState = "lost"        // lost with its node
	ProcessServed      ProcessState = "served"      // not quarantined; reported only by [Client.ResetProcess]
)

// Process describes a quarantined process.
type Process struct {
	Process string        `json:"process"` // address
	State   ProcessState  `json:"state"`
	Shard   segue.ShardID `json:"shard"`
	Node    string        `json:"node"`    // name of the node that serves it
	Release string        `json:"release"` // of that node
	Refused string        `json:"refused"` // release that could not take it
	Reason  string        `json:"reason"`
}

// A ProcessRequest names a process to change.
type ProcessRequest struct {
	Process string `json:"process"` // address. Required.
}

// Keys yields the addresses of the processes of a kind whose keys start with prefix. It stops at
// the first error.
func (c *Client) Keys(ctx context.Context, kind, prefix string) iter.Seq2[string, error] {
	return func(yield func(string, error) bool) {
		path := "/v1/processes?" + url.Values{"kind": {kind}, "prefix": {prefix}}.Encode()

		for l, err := range fetchLines[keyLine](ctx, c, http.MethodGet, path, nil) {
			if l.Problem != nil {
				err = &ProblemError{Problem: l.Problem.withVersionHint()}
			}

			if !yield(l.Process, err) || err != nil {
				return
			}
		}
	}
}

// Quarantined lists the processes that could not move with their shards.
func (c *Client) Quarantined(ctx context.Context) ([]Process, error) {
	return fetch[[]Process](ctx, c, http.MethodGet, "/v1/processes/quarantined", nil)
}

// RetryProcess tries again to move a quarantined process to the owner of its shard.
func (c *Client) RetryProcess(ctx context.Context, addr string) (Process, error) {
	return fetch[Process](ctx, c, http.MethodPost, "/v1/processes/retry", ProcessRequest{Process: addr})
}

// ResetProcess discards the state of a process and reinitializes it.
func (c *Client) ResetProcess(ctx context.Context, addr string) (Process, error) {
	return fetch[Process](ctx, c, http.MethodPost, "/v1/processes/reset", ProcessRequest{Process: addr})
}

// keyLine is one line of a process listing.
type keyLine struct {
	Process string   `json:"process"`
	Problem *Problem `json:"problem"` // set in the last line if an error cut the listing short
}
