// Package durable connects the handoff driver to a [store.Store]. It commits the driver's writes
// in groups, loads shards, compacts chains of deltas, and offers the leader the shards that a
// former start of this node has stored. See docs/internals/durability.md.
package durable
