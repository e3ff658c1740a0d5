// Package gossip is the discovery layer of the control plane, which services should not import. It finds the nodes
// of a cluster, spreads their metadata and detects failures. It is the only package that imports
// hashicorp/memberlist.
//
// Create a [Gossip] with [New] and start it with [Gossip.Run]. Read [Gossip.Members] whenever
// [Gossip.Changed] fires, and publish this node's [Meta] with [Gossip.UpdateMeta].
//
// # How it works
//
// Each run of a node has a unique gossip name, "name#token". A restart therefore never
// conflicts with a crashed predecessor, and two nodes with the same name appear as separate
// members; see [Gossip.Duplicates].
//
// Packets and streams are encrypted with AES-256-GCM and carry the label "segue/<cluster>".
// Any holder of the key is trusted.
//
// The library forgets a failed member after [Timing.GossipToTheDead], so a longer partition
// would never heal. Every [Timing.Reconnect], a node therefore contacts the seeds (resolved
// again), the known addresses and the members that failed in the last 24 hours, unless a live
// member has that address. Until it has met another node, it instead retries indefinitely at
// intervals of 1 s to 30 s.
//
// The library's callbacks run under its lock, so they only update a table and never block. Its
// log goes through a bounded queue.
//
// # Goroutines
//
// Run starts and waits for a packet reader, a stream acceptor, the reconnect loop with at most 8 concurrent
// contacts, a metadata broadcaster, a loop that pings suspected members, and a log writer. The library's own
// goroutines may outlive Run by [Timing.Linger], but by then all sockets are closed and the member list no longer
// changes.
//
// # Guarantees
//
// A member's status and address converge on all nodes that can reach each other. With
// [LANTiming], a crash is typically detected in 6 s and a leave immediately, and a partition
// of any length heals within 10 s. This package's constants bound the members, events,
// streams, packets, log lines and addresses per attempt. A peer with a different key or
// cluster name receives no state.
//
// # Limitations
//
// Gossip targets are random, so a node occasionally learns of a change only at a full state
// exchange, every [Timing.PushPullInterval].
//
// All results are hints. A live member may be shown as failed or vice versa, and nodes may
// disagree, so gossip never decides ownership, votes or trust. There is no protection against
// replayed packets or holders of the key. Metadata changes may be coalesced, and only the
// newest [MaxEvents] events are kept. [StatusSuspect] is this node's own observation.
package gossip
