// Package handoff is Segue's data plane. It moves the processes of a shard to another node while clients keep
// calling them.
//
// Unsupported: any release may change this package, except for what node.Config.Trace needs. That is [Trace] with
// [FrameKind], [Peer], [Progress], [Role], [Rule] and [Session], and the constants of these types.
//
// A handoff swaps the roles of two nodes. The source cuts over one process at a time: it sends the state, and from
// then on the target executes calls while the source stores each result before replying. A cutover waits for no
// acknowledgement, because forwarded calls follow the state on the same ordered stream. When all processes run on
// the target, one Raft entry makes it the owner. Until then, the source can abort. For each shard, the nodes pass
// through these values of [Role]:
//
//	source:  Owner -> Opening -> Flipping -> Committing -> Forwarding -> Idle
//	            ^         |          |            |             ^
//	            +---------+----- Aborting --------+-------------+
//	target:  Idle -> Ready -> Executing -> Owner
//	            ^       |         |
//	            +-------+---------+
//	bake:    Committing -> Mirroring -> Idle, Owner or Ready
//	pairing: source: Committing -> Owner    target: Idle -> Mirroring
//
// During a bake period, the source remains the shard's mirror: it can take over without loss,
// and a session back to it transfers no state. A pairing makes the target the mirror of a
// shard that stays on the source.
//
// A [Replica] is one node's role in one shard, a pure state machine that tests explore
// exhaustively. A [Driver] runs replicas over real streams. It needs a [Host] to run the
// processes and an [Arbiter] to decide ownership. Package node implements both.
//
// The protocol is specified in docs/internals/handoff.md. Its types are aliases; [protocol]
// documents their fields and methods.
//
// # Guarantees
//
// A reply is released only after every node that could take over the process has stored its effect, or while the
// owner's lease keeps all other nodes from serving it. A request ID takes effect at most once. A session has
// exactly one outcome, and aborting a handoff at any point loses no acknowledged write.
//
// # Limitations
//
// If a node crashes and no other node or store has a copy of a process, it is lost and the loss is reported.
// External writes by handlers must carry the fencing token.
package handoff
