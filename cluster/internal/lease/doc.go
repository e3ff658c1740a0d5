// Package lease decides when a node may serve its shards, and when a leader may replace it. A [Holder] is a node's
// side of a lease, and a [Grantor] is the leader's.
//
// Neither type reads a clock or does I/O. Times are nanoseconds on the caller's own monotonic clock, and never
// travel between nodes.
package lease
