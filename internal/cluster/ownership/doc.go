// Package ownership is the cluster's replicated state machine; services should not import it. It holds the current
// and assigned owner of each shard, the open handoff sessions, the members, and the progress of rollouts.
//
// Every node applies each Raft entry, with its index, to its own [Table] and reaches the same state. Apply does no
// I/O, reads no clock and starts no goroutine. An entry contains all of its inputs, including the time. A
// command's preconditions refer only to the table; the leader checks external facts, such as an expired lease or a
// confirmed death, before it proposes.
//
// Commands for several shards return one [Verdict] per shard and never fail as a whole. Every
// command is idempotent: a repeat whose effect is still in place succeeds, and a refused one
// changes nothing.
//
// The rules are specified in docs/internals/ownership.md.
//
// # Guarantees
//
// A shard has at most one owner per epoch, epochs only increase, and each session ends with
// exactly one of Commit, Abort, Recover and Reassign.
//
// # Limitations
//
// A Table is not safe for concurrent use. It knows only what was committed about a node, not
// whether it is alive.
package ownership
