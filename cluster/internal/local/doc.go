// Package local holds one node's side of the control plane: Raft, gossip and the data port, the table and the handshakes, and the node's
// incarnation, lease and stop state.
//
// It may use package request. It decides nothing about other members, and it is the only subsystem that appends to the Raft log. The
// subsystems above it learn of its changes through channels, and register their requests with [Node].Mux.
package local
