// Package membership merges the information about a cluster's nodes and reports inconsistencies; services should
// not import it. It is pure.
//
// There are four sources. Gossip reports reachability, and may be wrong. The ownership table
// lists members and fenced nodes. The Raft configuration lists voters and nonvoters. The
// leader knows which nodes have a lease. [List] combines them, and [Member.Flags] are the
// resulting problems, each with a remedy.
//
// [Forgotten] returns the dead members that can be removed from the table.
//
// # Guarantees
//
// Equal views yield equal lists, in the same order. Every node that any source knows is listed
// once, except departed nodes that only gossip remembers.
//
// # Limitations
//
// The list is only as accurate as its sources, and is for display only.
package membership
