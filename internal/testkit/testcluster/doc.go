// Package testcluster starts, probes and stops nodes inside a test binary. It implements package
// seguetest, and adds what only Segue's own tests need: network latency, clusters on loopback,
// and single nodes for simulations that manage their own machines.
//
// Prefer [New], which runs in simulated time. Use [NewLoopback] for benchmarks, and for tests of
// sockets or of measured durations.
package testcluster
