// Package paired compares two releases on the same shards, handler by handler.
//
// Each node has a [Counter] for each handler. The node that evaluates a rollout's gates feeds their
// increases to a [Comparison], which is pure. It finds a regression only if the moved shards are worse
// than before their move, and also worse than the unmoved shards at the same time.
//
// The baseline is a shard's runs on the old release. The control is the shards that have not moved. An edge is a
// bucket boundary of the latency histogram. The method is specified in docs/internals/gates.md.
package paired
