// Package traffic makes the requests to an application's HTTP server follow the stages of a rollout.
//
// Each client falls into one of 100 buckets, and a [Split] assigns the buckets to the two releases. A [Splitter] wraps
// the server's handler and passes the requests of the other release's buckets to a [Receiver] there, which runs them
// and never passes them on.
//
// Two nodes share one link for that, on a connection of the cluster's transport, so clients do not use up the connections
// of the data port. Package link carries the requests.
package traffic
