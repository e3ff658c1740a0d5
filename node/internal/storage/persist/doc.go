// Package persist writes a checkpoint when a node stops with state. After a restart, it restores each shard when
// the Raft log makes the node its owner again.
package persist
