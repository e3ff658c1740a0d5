package admin

import (
	"context"
	"net/http"
	"net/url"

	"github.com/segue-cluster/segue"
)

// Raft is the state of the Raft group.
type Raft struct {
	Leader  string       `json:"leader"` // name, "" if there is none
	Term    uint64       `json:"term"`
	Applied uint64       `json:"applied"` // highest applied index of any responding node
	Voters  int          `json:"voters"`
	Wanted  int          `json:"wanted"` // target number of voters
	Servers []RaftServer `json:"servers"`
}

// RaftServer is a member of the Raft group.
type RaftServer struct {
	Node    string       `json:"node"` // name, the id if the name is not known
	ID      segue.NodeID `json:"id"`
	Role    RaftRole     `json:"role"`
	Hosting bool         `json:"hosting"` // false for a keeper, or if Unknown is set
	Answers bool         `json:"answers"` // the server responded; if false, Applied, Lag, Contact and Term are zero
	Applied uint64       `json:"applied"` // index of the last log entry that the server applied
	Lag     uint64       `json:"lag"`     // entries behind the most advanced server
	Contact int64        `json:"contact"` // milliseconds since contact with the leader; -1 for never
	Term    uint64       `json:"term"`
	// Unknown means that the responding node cannot tell whether this server is a keeper, for example
	// before it has caught up after a restart.
	Unknown bool `json:"unknown,omitempty"`
}

// A TransferRequest names the next leader.
type TransferRequest struct {
	To string `json:"to,omitempty"` // name or id, "" for any other voter
}

// Raft returns the Raft configuration and the replication progress of each server.
func (c *Client) Raft(ctx context.Context) (Raft, error) {
	return fetch[Raft](ctx, c, http.MethodGet, "/v1/raft", nil)
}

// TransferLeader transfers leadership to a voter, given by name or ID, or to any other voter if to
// is empty.
func (c *Client) TransferLeader(ctx context.Context, to string) (Raft, error) {
	return fetch[Raft](ctx, c, http.MethodPost, "/v1/raft/leader", TransferRequest{To: to})
}

// RemoveServer removes a fenced node, given by name or ID, from the Raft configuration.
func (c *Client) RemoveServer(ctx context.Context, node string) (Raft, error) {
	return fetch[Raft](ctx, c, http.MethodPost, "/v1/raft/"+url.PathEscape(node)+"/remove", nil)
}
