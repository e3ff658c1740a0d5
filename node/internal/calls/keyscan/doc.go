// Package keyscan lists the keys of a kind across the cluster. A scan keeps one cursor per shard, so
// it continues when shards move.
package keyscan
