package admin

import (
	"context"
	"net/http"
	"time"
)

// HealthWord summarizes the cluster's ability to serve. A clean rollback leaves it healthy.
type HealthWord string

// Health values. [Status.Reasons] explains them.
const (
	Healthy     HealthWord = "healthy"
	Degraded    HealthWord = "degraded"    // serving, with reduced service or redundancy
	Unavailable HealthWord = "unavailable" // no leader, or some shards are not served
	Forming     HealthWord = "forming"     // the responding node has never belonged to a formed cluster
)

// Status is a summary of the cluster.
type Status struct {
	Cluster    string `json:"cluster"`    // name
	ID         string `json:"id"`         // UUID generated when the cluster formed, or ""
	Generation uint64 `json:"generation"` // first field of every fencing token
	Node       string `json:"node"`       // name of the responding node

	Health  HealthWord `json:"health"`
	Reasons []string   `json:"reasons"` // why it is not healthy, the worst first
	// Next suggests a command for the operator to run for each entry of Reasons, or "" where none helps.
	Next []string `json:"next,omitempty"`

	Leader string `json:"leader"` // name, "" if there is none
	Term   uint64 `json:"term"`
	Index  uint64 `json:"index"` // of the last Raft entry that the responding node applied
	Stale  bool   `json:"stale"` // Leader is empty, so this status may be outdated

	Voters        int `json:"voters"`
	VotersHealthy int `json:"voters_healthy"`
	Tolerates     int `json:"tolerates"` // further voter failures that the quorum survives

	Shards   ShardCounts     `json:"shards"`
	Releases []Release       `json:"releases"` // in ascending order
	Rollout  *RolloutSummary `json:"rollout"`  // the newest one, null if there was none
	Losses   LossCounts      `json:"losses"`
	// Unread counts the processes that their owners cannot read, including those of removed kinds.
	Unread int `json:"unread,omitempty"`
	// Unmirrored counts the processes that are configured to have a mirror but lack one, because quarantined
	// processes are not mirrored.
	Unmirrored int `json:"unmirrored,omitempty"`
	// Trouble counts the faults of single processes, such as poisoned ones. It is up to 15 s old.
	Trouble TroubleCounts `json:"trouble,omitzero"`
	// Store is absent if the cluster formed without durability.
	Store *StoreOrigin `json:"store,omitempty"`
	// Backups is absent unless the cluster takes its own backups. It is up to 30 s old.
	Backups *BackupStatus `json:"backups,omitempty"`
}

// StoreOrigin says what a durable cluster found in its store when it formed.
type StoreOrigin struct {
	Empty  bool      `json:"empty"` // false if it resumed the processes of a former cluster
	Formed time.Time `json:"formed"`
}

// ShardCounts counts shards by [ShardState].
type ShardCounts struct {
	Total   int `json:"total"`
	Owned   int `json:"owned"`
	Moving  int `json:"moving"` // opening or moving
	Held    int `json:"held"`
	Stuck   int `json:"stuck,omitempty"` // held on a draining node
	Unowned int `json:"unowned"`
	Waiting int `json:"waiting,omitempty"` // for an owner that has lost its lease
	Lost    int `json:"lost"`
	// LostUnsettled counts those of the Lost shards that are also moving, unowned or waiting.
	LostUnsettled int `json:"lost_unsettled,omitempty"`
	// Mirrored and Unmirrored count the shards that need a mirror, by whether one is in sync.
	Mirrored   int `json:"mirrored,omitempty"`
	Unmirrored int `json:"unmirrored,omitempty"`
}

// Release summarizes the nodes of one release.
type Release struct {
	Release string  `json:"release"`
	Nodes   int     `json:"nodes"` // nodes that can take shards
	Shards  int     `json:"shards"`
	Share   float64 `json:"share"` // of all shards, 0 to 1

	Standing  Standing `json:"standing,omitempty"`   // empty if no node of the release hosts kinds
	DecidedBy string   `json:"decided_by,omitempty"` // why the release has its standing
}

// Standing says whether a release may run the service.
type Standing string

// The standings. With automatic rollouts, an unjudged or rejected release holds state only as a last resort, and runs nothing.
const (
	Approved   Standing = "approved"
	OnTrial    Standing = "on_trial"   // its rollout is under way
	Superseded Standing = "superseded" // another release has replaced it; it still serves shards that fail over to it
	Unjudged   Standing = "unjudged"
	Rejected   Standing = "rejected"
)

// Status returns the state of the cluster.
func (c *Client) Status(ctx context.Context) (Status, error) {
	return fetch[Status](ctx, c, http.MethodGet, "/v1/status", nil)
}
