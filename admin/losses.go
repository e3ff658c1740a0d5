package admin

import (
	"context"
	"net/http"

	"github.com/segue-cluster/segue"
)

// AcceptRequest selects the shards for [Client.AcceptLosses].
type AcceptRequest struct {
	Shards []segue.ShardID `json:"shards,omitempty"`
	All    bool            `json:"all,omitempty"` // all shards with losses, instead of Shards
	// Seen is the highest [Loss.Index] known to the caller. A shard with a later loss is refused, so that no loss
	// is accepted unseen. Required.
	Seen   uint64 `json:"seen"`
	Actor  string `json:"actor,omitempty"`
	Reason string `json:"reason,omitempty"`
}

// Accepted lists the shards whose losses were accepted.
type Accepted struct {
	Shards []segue.ShardID `json:"shards"`
}

// LossCounts totals the entries of [Client.Losses].
type LossCounts struct {
	Losses    int    `json:"losses"`
	Processes uint64 `json:"processes"`
}

// Loss records the processes lost when the only node holding a shard failed.
type Loss struct {
	Index       uint64            `json:"index"` // raft index of the entry that recorded it
	Shard       segue.ShardID     `json:"shard"`
	Node        string            `json:"node"` // name of the failed node, or its ID if the name is unknown
	Incarnation segue.Incarnation `json:"incarnation"`
	Count       uint64            `json:"count"`             // processes
	Processes   []string          `json:"processes"`         // addresses of the lost processes, where known
	Rollout     segue.Revision    `json:"rollout,omitempty"` // 0 if none was running

	// Accepted is the Raft index at which an operator accepted the loss, or 0.
	Accepted uint64 `json:"accepted,omitempty"`
	// Stranded marks a shard that waits for the checkpoint of a stopped node. It is not lost
	// yet: Index and Count are 0, and the entry disappears when the node returns.
	Stranded bool `json:"stranded,omitempty"`
}

// Losses returns the losses, the newest first.
func (c *Client) Losses(ctx context.Context) ([]Loss, error) {
	return fetch[[]Loss](ctx, c, http.MethodGet, "/v1/losses", nil)
}

// AcceptLosses accepts the loss of processes, so that they can be created again with empty state.
func (c *Client) AcceptLosses(ctx context.Context, r AcceptRequest) (Accepted, error) {
	return fetch[Accepted](ctx, c, http.MethodPost, "/v1/losses/accept", r)
}
