// Package dataplane creates the handoff driver once the node has joined, and passes it each change of
// the ownership table in log order.
package dataplane
