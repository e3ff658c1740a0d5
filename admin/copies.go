package admin

import (
	"context"
	"net/http"
	"time"

	"github.com/segue-cluster/segue"
)

// A Copy is state that a node has retained in its data directory, because the cluster may lack it. The node deletes the
// copy once its shards prove to be complete, or their losses are accepted while the copy is listed. The copy stays while
// it has writes that a running process lacks.
type Copy struct {
	ID      string          `json:"id"`
	Node    string          `json:"node"`
	NodeID  segue.NodeID    `json:"node_id"`
	Files   []string        `json:"files"` // paths on that node, newest first; each is a backup
	Shards  []segue.ShardID `json:"shards"`
	Bytes   uint64          `json:"bytes"`
	Written time.Time       `json:"written"`
	// Positions omits the shards whose position is unknown, as in a copy from Segue 0.5.0.
	Positions []CopyPosition `json:"positions,omitempty"`
	// Newest are the shards of which no listed copy is known to be newer.
	Newest []segue.ShardID `json:"newest,omitempty"`
}

// A CopyPosition is the last write that a [Copy] has of a shard. Of two copies, the one with the higher epoch is newer,
// or else the one with more writes.
type CopyPosition struct {
	Shard  segue.ShardID `json:"shard"`
	Epoch  segue.Epoch   `json:"epoch"`
	Writes uint64        `json:"writes"`
}

// Copies lists the retained copies of the running nodes, newest first by their positions.
type Copies struct {
	Copies      []Copy    `json:"copies"`
	Unreachable []string  `json:"unreachable,omitempty"` // members whose data directories may have more
	Shelved     []Shelved `json:"shelved,omitempty"`
}

// Shelved counts the states that a node keeps from a major version that was rolled back automatically. The states return
// with the next rollout of that version. [Client.Rewrite] of the kind discards them.
type Shelved struct {
	Kind      string `json:"kind"`
	Node      string `json:"node"`
	Processes uint64 `json:"processes"`
}

// CopyRequest names a [Copy].
type CopyRequest struct {
	ID string `json:"id"`
}

// Copies returns the retained copies.
func (c *Client) Copies(ctx context.Context) (Copies, error) {
	return fetch[Copies](ctx, c, http.MethodGet, "/v1/losses/copies", nil)
}

// FetchCopy downloads a retained copy as one backup for [Client.Restore]. It writes the file as
// [Client.BackupToFile] does.
func (c *Client) FetchCopy(ctx context.Context, id, path string) (Backup, error) {
	return c.downloadToFile(ctx, &CopyRequest{ID: id}, path, nil)
}

// DiscardCopy deletes a retained copy. This cannot be undone.
func (c *Client) DiscardCopy(ctx context.Context, id string) (Copy, error) {
	return fetch[Copy](ctx, c, http.MethodPost, "/v1/losses/copies/discard", CopyRequest{ID: id})
}
