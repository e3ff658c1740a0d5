// Package fullstop tests stops and restarts of all nodes of a production cluster, in simulated time.
package fullstop
