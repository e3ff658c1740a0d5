// Package fitness judges which nodes are slow, sick or unreachable. It is pure: a node's sampler and the leader's polls supply the
// observations, and those who drop a mirror, suspend a member or change the voters act on the verdicts.
//
// A timeout does not show which end of a link has failed, so every verdict rests on a comparison with third nodes. Nodes that share
// a machine or a zone fail together, and reach each other quickly even then, so they do not vouch for each other.
//
// No verdict shortens a lease. See docs/internals/fitness.md.
package fitness
