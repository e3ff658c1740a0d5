// Package parking tracks the processes that a node stores without being able to read them.
//
// A stopping node parks a process at a peer when no running release can decode it. The
// process stays in its shard as an opaque record, so the Raft log does not know of it and
// there is no limit on their number. Package unpark sends it to a node that can read it.
package parking
