// Package core is the lowest subsystem of a node. It owns what all others share: the definitions of kinds, the
// encoding of processes, requests between nodes, the node's lifecycle and readiness, the memory governor and the
// metrics. The other subsystems register their peer requests and loops here.
//
// It may use the two planes, packages cluster and handoff, and no other subsystem. It runs no handler.
package core
