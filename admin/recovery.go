package admin

import (
	"context"
	"net/http"

	"github.com/segue-cluster/segue"
)

// A RecoverRequest asks a running node to recover from the permanent loss of a quorum.
type RecoverRequest struct {
	// Lost are the permanently lost nodes, by name or ID. If it is empty, the request only reports the current
	// state.
	Lost []string `json:"lost,omitempty"`
	// Force proceeds even if the survivor with the most recent Raft log cannot lead a recovery while running.
	// That node then exits and loses its unmirrored state.
	Force bool `json:"force,omitempty"`
}

// Recovery is the state of a cluster before or after a quorum recovery.
type Recovery struct {
	Cluster    string          `json:"cluster"`
	Generation uint64          `json:"generation"` // the current generation, or the new one if Recovered is set
	Node       string          `json:"node"`       // the survivor whose log is used
	Term       uint64          `json:"term"`       // of the last entry of that log
	Index      uint64          `json:"index"`      // of that entry
	Voters     []RecoveryVoter `json:"voters"`     // before the recovery
	Leader     string          `json:"leader,omitempty"`
	Recovered  bool            `json:"recovered"`
}

// RecoveryVoter is a node that was a voter before the recovery.
type RecoveryVoter struct {
	Node    string       `json:"node"` // name, the ID if the name is not known
	ID      segue.NodeID `json:"id"`
	Lost    bool         `json:"lost"` // named in the request
	Answers bool         `json:"answers"`
}

// Recover restores a leader after a majority of voters was lost permanently. All running nodes keep
// their state. It is refused if the cluster has a leader, a lost node responds or a majority remains.
//
// The lost voters must be unable to return. One that did would still act as the owner of shards that now belong to
// other nodes.
func (c *Client) Recover(ctx context.Context, r RecoverRequest) (Recovery, error) {
	return fetch[Recovery](ctx, c, http.MethodPost, "/v1/raft/recover", r)
}
