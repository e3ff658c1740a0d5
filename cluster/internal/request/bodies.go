package request

import (
	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/base/clustertime"
	"github.com/segue-cluster/segue/internal/cluster/builds"
	"github.com/segue-cluster/segue/internal/cluster/consensus"
	"github.com/segue-cluster/segue/internal/cluster/cookie"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/cluster/timeline"
	"github.com/segue-cluster/segue/internal/shard/coverage"
	"github.com/segue-cluster/segue/internal/shard/notes"
)

// Status is a node's report about itself.
type Status struct {
	Node       segue.NodeID        `msgpack:"n"`
	Name       string              `msgpack:"m"`
	Start      uint64              `msgpack:"s"`
	Cluster    ownership.ClusterID `msgpack:"c"` // zero if it belongs to none
	Generation uint64              `msgpack:"g"`
	Virgin     bool                `msgpack:"v"` // it has no Raft state yet
	Expect     uint8               `msgpack:"e"`
	Leader     segue.NodeID        `msgpack:"l"`            // as far as it knows
	Applied    uint64              `msgpack:"a"`            // raft index it has applied
	Written    uint64              `msgpack:"lw,omitempty"` // raft index it has written; 0.7.0 omits it
	Table      uint64              `msgpack:"i"`            // Raft index of the last command applied to its table
	Term       uint64              `msgpack:"t"`
	Config     uint64              `msgpack:"f"` // index of its raft configuration
	// Contact is the time since its last contact with the leader, in milliseconds, or -1 for
	// never.
	Contact int64 `msgpack:"k"`
	// Founder is the node that it has promised to let form a new cluster, zero for none.
	Founder segue.NodeID `msgpack:"o,omitempty"`
	// Time holds the readings of the node's clocks.
	Time clustertime.Reading `msgpack:"tm,omitempty"`
	// SlowestWrite is the recent duration of a write to its Raft log, in milliseconds. A leader reports the longest among
	// the nodes in Raft's configuration.
	SlowestWrite int64 `msgpack:"w,omitempty"`
}

// ProposeBody is the request of OpPropose.
type ProposeBody struct {
	Entry []byte `msgpack:"e"`
}

// RenewBody is the request of OpRenew.
type RenewBody struct {
	Node   segue.NodeID      `msgpack:"n"`
	Inc    segue.Incarnation `msgpack:"i"`
	Counts []CountBody       `msgpack:"c"`
	// Kept lists the shards that incarnation KeptInc checkpointed.
	Kept    []segue.ShardID   `msgpack:"k,omitempty"`
	KeptInc segue.Incarnation `msgpack:"ki,omitempty"`
	// Mirrored are those of the shards in Counts that should have a mirror.
	Mirrored []segue.ShardID `msgpack:"m,omitempty"`
}

// GrantBody is the leader's response to a lease renewal.
type GrantBody struct {
	Shards []CountBody `msgpack:"s"` // process counts; sent only to voters, which may lead next
	// After is the index of the entry that ended the node's last suspension, 0 if there was none. The node may use
	// the lease only after applying that entry, so that it knows which shards it lost meanwhile.
	After uint64 `msgpack:"a,omitempty"`
	// FenceAfter is how long the leader waits for a silent node, in milliseconds.
	FenceAfter int64 `msgpack:"f,omitempty"`
	// Parked is the sum of [ownership.Profile].Parked over the live members.
	Parked int `msgpack:"p,omitempty"`
	// Restricted lists the members that should not receive shards if others can, for example because they are low
	// on memory.
	Restricted []MemberProfile `msgpack:"rp,omitempty"`
	// Applied is the index of the leader's table. Only observers receive it.
	Applied uint64 `msgpack:"ap,omitempty"`
	// Time carries the cluster's time, so that a node knows it before it serves.
	Time clustertime.Reading `msgpack:"tm,omitempty"`
	// SlowestWrite is that of the leader's [Status].
	SlowestWrite int64 `msgpack:"w,omitempty"`
	// Yield lets a sick node decide whether to let its lease lapse.
	Yield YieldBody `msgpack:"y,omitempty"`
}

// CountsBody answers OpCounts.
type CountsBody struct {
	Shards []CountBody `msgpack:"s"`
}

// CountBody is the number of processes in a shard.
type CountBody struct {
	Shard     segue.ShardID `msgpack:"s"`
	Processes uint64        `msgpack:"p"`
}

// NodeBody names a run of a node.
type NodeBody struct {
	Node  segue.NodeID      `msgpack:"n"`
	Inc   segue.Incarnation `msgpack:"i"`
	Start uint64            `msgpack:"s"`
}

// LeaveBody answers OpLeave and OpResign.
type LeaveBody struct {
	Gone bool   `msgpack:"g"` // the node has been removed
	Why  string `msgpack:"w"` // why it has not been removed yet
}

// LeasesBody is the leader's report on the leases of the members that are not fenced. Times are in milliseconds.
type LeasesBody struct {
	FenceAfter int64       `msgpack:"f"`
	Leases     []LeaseBody `msgpack:"l"`
}

// LeaseBody describes the lease of one member.
type LeaseBody struct {
	Node   segue.NodeID `msgpack:"n"`
	Runs   bool         `msgpack:"r"`
	Silent int64        `msgpack:"s"` // time since the node's last contact
	// Awaited is set if the node's shards will be reserved for it should it stay silent.
	Awaited bool `msgpack:"aw,omitempty"`

	Profile *ownership.Profile `msgpack:"p,omitempty"`
}

// AskBody is an opaque request or response of package node.
type AskBody struct {
	Bytes []byte `msgpack:"b"`
}

// RewoundBody is the request of OpRewound.
type RewoundBody struct {
	Start    uint64            `msgpack:"s"`
	Timeline timeline.Timeline `msgpack:"t"`
	Owned    []segue.ShardID   `msgpack:"o"` // the sender's shards, according to its own log
}

// ClaimBody is the request of OpClaim.
type ClaimBody struct {
	Claim   builds.Claim      `msgpack:"c"`
	Storage ownership.Storage `msgpack:"s"`
	Read    bool              `msgpack:"r"` // the sender has read Former in its shared store
	Former  []notes.Built     `msgpack:"f"`
}

// CookieBody asks a node to perform one step of a cookie rotation.
type CookieBody struct {
	Step cookie.Step `msgpack:"s"`
	Key  string      `msgpack:"k"` // id of the new keys
}

// DiskBody answers OpProbeDisk.
type DiskBody struct {
	Write int64 `msgpack:"w"` // milliseconds
}

// CampaignBody is the request of OpCampaign.
type CampaignBody struct {
	Term uint64 `msgpack:"t"` // the term of the leader to replace
}

// GenerationBody answers OpGeneration.
type GenerationBody struct {
	First uint64 `msgpack:"g"`
}

// YieldBody tells a node what the leader's table says about its shards. Its own table may be stale.
type YieldBody struct {
	Possible   bool `msgpack:"p,omitempty"` // a mirror or standby can take over one of them
	Unreported bool `msgpack:"u,omitempty"` // the node's renewal did not list such a shard
}

// PullBody is the request of OpPull.
type PullBody struct {
	Request *consensus.RelayRequest `msgpack:"r,omitempty"` // nil asks only for the servers
}

// PulledBody answers OpPull.
type PulledBody struct {
	Batch   *consensus.RelayBatch `msgpack:"b,omitempty"`
	Servers []segue.NodeID        `msgpack:"s,omitempty"`
}

// ConnectsBody answers OpConnects.
type ConnectsBody struct {
	Quorum bool `msgpack:"q"`
}

// NameBody is the request of OpPredecessor.
type NameBody struct {
	Name string `msgpack:"m"`
}

// PredecessorBody answers OpPredecessor.
type PredecessorBody struct {
	Run    NodeBody     `msgpack:"r"` // zero if there is no predecessor
	Leader segue.NodeID `msgpack:"l"`
}

// ProfileBody is the request of OpProfile.
type ProfileBody struct {
	Inc     segue.Incarnation `msgpack:"i"`
	Profile ownership.Profile `msgpack:"p"`

	Withdrawn bool                                `msgpack:"w,omitempty"` // the node has stopped serving for good
	Standings map[segue.ShardID]coverage.Standing `msgpack:"s,omitempty"` // of the copies on its disk
}

// MemberProfile is a profile as the leader passes it on with a lease.
type MemberProfile struct {
	Node    segue.NodeID      `msgpack:"n"`
	Profile ownership.Profile `msgpack:"p"`
}

// PromiseBody requests or releases a promise.
type PromiseBody struct {
	Node segue.NodeID `msgpack:"n"` // the founder
	Try  uint64       `msgpack:"t"` // number of the founder's attempt
	Ends bool         `msgpack:"e"` // the attempt failed: release the promise
}

// LogEndBody answers OpLogEnd.
type LogEndBody struct {
	Term  uint64 `msgpack:"t"`
	Index uint64 `msgpack:"i"`
}

// RecoverBody is the request of OpRecover.
type RecoverBody struct {
	Generation uint64         `msgpack:"g"` // the generation to replace, so that a repeated request has no effect
	Lost       []segue.NodeID `msgpack:"l"`
	Force      bool           `msgpack:"f"`
}

// MissingRequest is the request of OpMissing.
type MissingRequest struct {
	Node segue.NodeID `msgpack:"n"`
}

// MissingBody answers OpMissing.
type MissingBody struct {
	For int64 `msgpack:"f"` // milliseconds
}
