// Package unpark sends parked processes to nodes that can read them.
//
// The owner of a parked process finds a reader by its schema manifest and assigns the shard to it. A manifest does
// not show whether a conversion step fails on a given state, so an owner offers a shard to a release only once,
// and again when another node of that release joins. A record that no release reads therefore does not move back
// and forth forever.
package unpark
