// Package recovery deals with a history that has broken: a lost quorum, a copied or restored data directory, or a second cluster.
//
// It may use packages request and local. It is the only subsystem that refounds a cluster or abandons a Raft log.
package recovery
