// Package durable connects the handoff driver to a [store.Store]. It commits the driver's writes
// in groups, loads shards, compacts chains of deltas, and offers the leader the shards that a
// former start of this node has stored. See docs/internals/durability.md.
//
// A [Writer] has five parts, each of which refers only to those below it:
//
//	committer       registers the node, commits groups of jobs, rebuilds the file
//	loader          loads and audits shards
//	scrubber        finds and repairs damage
//	pendingWrites   the queue of jobs
//	backend         the configuration, the store's health, and reads
package durable
