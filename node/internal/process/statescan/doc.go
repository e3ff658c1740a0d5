// Package statescan measures the states in a node's memory: whether they can be encoded, and how large
// they are. It reads an idle state under the lock of its shard and a busy one between two turns.
package statescan
