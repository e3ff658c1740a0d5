package admin

import (
	"context"
	"net/http"
	"net/url"
	"time"

	"github.com/segue-cluster/segue"
)

// MemberStatus is the liveness of a node.
type MemberStatus string

// Member statuses. All come from gossip except StatusFenced, which comes from the ownership table:
// a fenced incarnation can never own a shard again.
const (
	StatusAlive   MemberStatus = "alive"
	StatusSuspect MemberStatus = "suspect"
	StatusFailed  MemberStatus = "failed"
	StatusLeaving MemberStatus = "leaving"
	StatusLeft    MemberStatus = "left"
	StatusFenced  MemberStatus = "fenced"
	StatusUnknown MemberStatus = "unknown" // gossip has no entry for the node
)

// RaftRole is the role of a node in Raft.
type RaftRole string

// Raft roles. Nodes with RaftNone and RaftObserver are not in the Raft configuration. Observers occur in large
// clusters, and receive the log from a node that is in the configuration.
const (
	RaftVoter    RaftRole = "voter"
	RaftNonvoter RaftRole = "nonvoter"
	RaftLeader   RaftRole = "leader"
	RaftObserver RaftRole = "observer"
	RaftNone     RaftRole = "none"
)

// LeaseState is the leader's view of a node's lease, which the node needs to serve its shards.
type LeaseState string

// The states of a lease.
const (
	LeaseRuns    LeaseState = "runs"
	LeaseOver    LeaseState = "over"    // expired
	LeaseNone    LeaseState = "none"    // not a member, or fenced
	LeaseUnknown LeaseState = "unknown" // no report from a leader
)

// Flag is a condition of a node that needs attention. Package internal/cluster/membership lists the codes, except "slow".
type Flag struct {
	Code string `json:"code"`
	Text string `json:"text"` // description and remedy, on one line
}

// A Member is a node as seen by the responding node.
type Member struct {
	Node        string            `json:"node"` // name
	ID          segue.NodeID      `json:"id"`
	Incarnation segue.Incarnation `json:"incarnation"` // 0: not joined
	Status      MemberStatus      `json:"status"`
	Release     string            `json:"release"`
	Standing    Standing          `json:"standing,omitempty"`   // of its release; empty for a keeper
	DecidedBy   string            `json:"decided_by,omitempty"` // why the release has its standing
	Shards      int               `json:"shards"`               // owned
	Processes   uint64            `json:"processes"`            // count in the node's last report
	Hosting     bool              `json:"hosting"`              // may own shards
	Draining    bool              `json:"draining"`
	Raft        RaftRole          `json:"raft"`
	Addrs       Addrs             `json:"addrs"`
	Host        string            `json:"host"`           // boot ID of its machine, "" if unknown
	Since       time.Time         `json:"since,omitzero"` // last change of the gossip status, zero if unknown
	Note        string            `json:"note,omitempty"` // the texts of Flags

	// Zone and Machine are the node's configured failure domains.
	Zone    string `json:"zone,omitempty"`
	Machine string `json:"machine,omitempty"`

	// State summarizes the member: the code of the first flag, or else joining, leaving, draining or
	// ok.
	State       string       `json:"state"`
	Gossip      MemberStatus `json:"gossip"` // status according to gossip alone, even if the node is fenced
	Lease       LeaseState   `json:"lease"`
	SilentMS    int64        `json:"silent_ms"`                // time since its last contact with the leader
	GivenUpInMS int64        `json:"given_up_in_ms,omitempty"` // time until it is fenced, unless contact resumes
	Arriving    int          `json:"arriving"`                 // shards assigned to it, not yet owned
	Flags       []Flag       `json:"flags"`                    // the most urgent first
}

// Addrs are a node's addresses, as host:port, or "" if not configured.
type Addrs struct {
	Gossip  string `json:"gossip,omitempty"`
	Data    string `json:"data,omitempty"`
	Admin   string `json:"admin,omitempty"`
	Gateway string `json:"gateway,omitempty"`
	Ops     string `json:"ops,omitempty"`
}

// Members lists the members, sorted by name.
func (c *Client) Members(ctx context.Context) ([]Member, error) {
	return fetch[[]Member](ctx, c, http.MethodGet, "/v1/members", nil)
}

// Drain moves all shards off a member, given by name or ID.
func (c *Client) Drain(ctx context.Context, node string) (Member, error) {
	return fetch[Member](ctx, c, http.MethodPost, "/v1/members/"+url.PathEscape(node)+"/drain", nil)
}

// Undrain lets a member, given by name or ID, own shards again.
func (c *Client) Undrain(ctx context.Context, node string) (Member, error) {
	return fetch[Member](ctx, c, http.MethodPost, "/v1/members/"+url.PathEscape(node)+"/undrain", nil)
}

// Leave asks a member, given by name or ID, to drain and exit.
func (c *Client) Leave(ctx context.Context, node string) (Member, error) {
	return fetch[Member](ctx, c, http.MethodPost, "/v1/members/"+url.PathEscape(node)+"/leave", nil)
}

// ForceLeave fences a failed member, given by name or ID. State that only it held is lost.
func (c *Client) ForceLeave(ctx context.Context, node string) (Member, error) {
	return fetch[Member](ctx, c, http.MethodPost, "/v1/members/"+url.PathEscape(node)+"/force-leave", nil)
}
