package admin

import (
	"context"
	"net/http"
	"net/url"
	"slices"
	"strconv"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/text/releasename"
)

// ShardState is the state of a shard.
type ShardState string

// Shard states. If several apply to a shard, the first in this list is reported.
const (
	ShardLost    ShardState = "lost"    // lost processes when an owner failed; not yet accepted
	ShardUnowned ShardState = "unowned" // has no owner
	ShardWaiting ShardState = "waiting" // its owner's lease has expired, or its owner has stopped and is awaited
	ShardHeld    ShardState = "held"    // cannot move; see [Owner.Hold]
	ShardMoving  ShardState = "moving"  // a session is open
	ShardOpening ShardState = "opening" // assigned elsewhere, no session yet
	ShardOwned   ShardState = "owned"
)

// Owner is a shard's entry in the ownership table.
type Owner struct {
	Shard    segue.ShardID   `json:"shard"`
	Owner    string          `json:"owner"`    // node name, empty if unowned
	OwnerID  segue.NodeID    `json:"owner_id"` // zero if unowned
	Release  string          `json:"release"`  // of the owner
	Epoch    segue.Epoch     `json:"epoch"`
	State    ShardState      `json:"state"`
	Assigned string          `json:"assigned,omitempty"` // name of the next owner, if a move is pending
	Session  segue.SessionID `json:"session,omitempty"`  // the open handoff session, or 0
	Mirror   string          `json:"mirror,omitempty"`   // name of the in-sync mirror
	// AssignedMirror is the name of the node that should be the mirror.
	AssignedMirror string `json:"assigned_mirror,omitempty"`
	Hold           *Hold  `json:"hold,omitempty"` // why the shard cannot move
	Lost           uint64 `json:"lost,omitempty"` // number of lost processes with unknown addresses
}

// A Hold is the reason why a shard stays where it is.
type Hold struct {
	Reason  string `json:"reason"`
	Process string `json:"process,omitempty"` // address of the process that keeps the shard from moving
}

// OwnerFilter selects shards. The zero value matches all.
type OwnerFilter struct {
	Shards  []segue.ShardID // any of these
	Node    string          // name or id of the owner
	Release string          // of the owner
	State   ShardState
}

// Match reports whether o passes the filter.
func (f OwnerFilter) Match(o Owner) bool {
	return (len(f.Shards) == 0 || slices.Contains(f.Shards, o.Shard)) &&
		(f.Node == "" || f.Node == o.Owner || f.Node == o.OwnerID.String()) &&
		(f.Release == "" || releasename.Matches(o.Release, f.Release)) &&
		(f.State == "" || f.State == o.State)
}

// Owners lists the shards that match f, in ascending order.
func (c *Client) Owners(ctx context.Context, f OwnerFilter) ([]Owner, error) {
	q := url.Values{}

	for _, s := range f.Shards {
		q.Add("shard", strconv.FormatUint(uint64(s), 10))
	}

	for name, v := range map[string]string{"node": f.Node, "release": f.Release, "state": string(f.State)} {
		if v != "" {
			q.Set(name, v)
		}
	}

	path := "/v1/owners"
	if len(q) > 0 {
		path += "?" + q.Encode()
	}

	return fetch[[]Owner](ctx, c, http.MethodGet, path, nil)
}
