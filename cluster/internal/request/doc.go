// Package request declares the requests between the control planes of nodes: their numbers, bodies and encoding. All of that is
// part of the wire format.
//
// It is the lowest subsystem of package cluster, and touches no state of a node.
package request
