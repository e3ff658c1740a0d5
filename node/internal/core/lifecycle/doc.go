// Package lifecycle tells components whether the node has started, is draining or has stopped. The
// handoff driver exists only after the node has joined, but calls may arrive earlier: components get
// the driver from a shared [State].
package lifecycle
