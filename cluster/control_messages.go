package cluster

import (
	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/base/clustertime"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
)

// envelope is the body of a Request frame.
type envelope struct {
	Op   opcode `msgpack:"o"`
	Body []byte `msgpack:"b"`
}

// answer is the body of an Answer frame.
type answer struct {
	Code   segue.Code   `msgpack:"c"` // "" on success
	Detail string       `msgpack:"d"`
	Leader segue.NodeID `msgpack:"l"` // the leader known to the responder; set with an error
	Body   []byte       `msgpack:"b"`
}

// Status is a node's report about itself. It is part of the wire format.
type Status struct {
	Node       segue.NodeID        `msgpack:"n"`
	Name       string              `msgpack:"m"`
	Start      uint64              `msgpack:"s"`
	Cluster    ownership.ClusterID `msgpack:"c"` // zero if it belongs to none
	Generation uint64              `msgpack:"g"`
	Virgin     bool                `msgpack:"v"` // it has no Raft state yet
	Expect     uint8               `msgpack:"e"`
	Leader     segue.NodeID        `msgpack:"l"` // as far as it knows
	Applied    uint64              `msgpack:"a"` // raft index it has applied
	Table      uint64              `msgpack:"i"` // Raft index of the last command applied to its table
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

type proposeBody struct {
	Entry []byte `msgpack:"e"`
}

type renewBody struct {
	Node   segue.NodeID      `msgpack:"n"`
	Inc    segue.Incarnation `msgpack:"i"`
	Counts []countBody       `msgpack:"c"`
	// Kept lists the shards that incarnation KeptInc checkpointed; see [Config].Kept.
	Kept    []segue.ShardID   `msgpack:"k,omitempty"`
	KeptInc segue.Incarnation `msgpack:"ki,omitempty"`
	// Mirrored are those of the shards in Counts that should have a mirror.
	Mirrored []segue.ShardID `msgpack:"m,omitempty"`
}

// grantBody is the leader's response to a lease renewal.
type grantBody struct {
	Shards []countBody `msgpack:"s"` // process counts; sent only to voters, which may lead next
	// After is the index of the entry that ended the node's last suspension, 0 if there was none. The node may use
	// the lease only after applying that entry, so that it knows which shards it lost meanwhile.
	After uint64 `msgpack:"a,omitempty"`
	// FenceAfter is how long the leader waits for a silent node, in milliseconds.
	FenceAfter int64 `msgpack:"f,omitempty"`
	// Parked is the sum of [ownership.Profile].Parked over the live members.
	Parked int `msgpack:"p,omitempty"`
	// Restricted lists the members that should not receive shards if others can, for example because they are low
	// on memory.
	Restricted []memberProfile `msgpack:"rp,omitempty"`
	// Applied is the index of the leader's table. Only observers receive it.
	Applied uint64 `msgpack:"ap,omitempty"`
	// Time carries the cluster's time, so that a node knows it before it serves.
	Time clustertime.Reading `msgpack:"tm,omitempty"`
	// SlowestWrite is that of the leader's [Status].
	SlowestWrite int64 `msgpack:"w,omitempty"`
	// Yield lets a sick node decide whether to let its lease lapse.
	Yield yieldBody `msgpack:"y,omitempty"`
}

// countsBody answers opCounts.
type countsBody struct {
	Shards []countBody `msgpack:"s"`
}

type countBody struct {
	Shard     segue.ShardID `msgpack:"s"`
	Processes uint64        `msgpack:"p"`
}

type nodeBody struct {
	Node  segue.NodeID      `msgpack:"n"`
	Inc   segue.Incarnation `msgpack:"i"`
	Start uint64            `msgpack:"s"`
}

type leaveBody struct {
	Gone bool   `msgpack:"g"` // the node has been removed
	Why  string `msgpack:"w"` // why it has not been removed yet
}

// leasesBody is the leader's report on the leases of the members that are not fenced. Times are in milliseconds.
type leasesBody struct {
	FenceAfter int64       `msgpack:"f"`
	Leases     []leaseBody `msgpack:"l"`
}

type leaseBody struct {
	Node   segue.NodeID `msgpack:"n"`
	Runs   bool         `msgpack:"r"`
	Silent int64        `msgpack:"s"` // time since the node's last contact
	// Awaited is set if the node's shards will be reserved for it should it stay silent.
	Awaited bool `msgpack:"aw,omitempty"`

	Profile *ownership.Profile `msgpack:"p,omitempty"`
}
