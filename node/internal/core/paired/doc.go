// Package paired compares two releases, entry point by entry point. An entry point is a handler, an HTTP route, an RPC
// method, or a call or subscription of live pages.
//
// Each node has a [Counter] for each entry point. The node that evaluates a rollout's gates feeds their increases to a
// [Comparison], which is pure. It finds a regression only if the moved shards or clients are worse than before their
// move, and also worse than the unmoved ones at the same time.
//
// The baseline is the runs on the old release. The control is the shards or clients that have not moved. An edge is a
// bucket boundary of the latency histogram. The method is specified in docs/internals/gates.md.
package paired
