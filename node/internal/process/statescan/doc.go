// Package statescan measures the sizes of the states in a node's memory. It reads an idle state under the lock of its shard, and
// a busy one between two turns.
package statescan
