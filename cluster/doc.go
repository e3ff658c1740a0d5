// Package cluster is a node's control plane. It discovers other nodes, agrees with them on shard ownership and
// holds the node's lease. On the leader, it also makes the shard assignments.
//
//	gossip      discovery and failure detection; only a hint
//	consensus   the Raft log, which every node applies
//	ownership   the replicated state machine (pure)
//	rollout, placement, voters   the leader's decisions (pure)
//	identity    authentication
//
// Six subsystems in cluster/internal drive them, over one TLS port; see ARCHITECTURE.md. A [Cluster] assembles those, and has the
// exported methods of the subsystems joinleave, leader and recovery. It is independent of handoffs: package node
// connects it with package handoff.
//
// Unsupported: any release may change this package. Services use package node.
//
// # Guarantees
//
// [local.Config].Applied receives each entry once, in log order. [local.Node.Leased] is true only while
// no other node can have become the owner of this node's shards. A failed join never forms a
// cluster.
//
// # Limitations
//
// Membership and leadership as reported by gossip and Raft may be stale. A proposal with an
// unknown outcome may still be applied later.
package cluster
