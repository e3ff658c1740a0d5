// Package readiness keeps a joining node unready while its release cannot take the state
// that other releases own, so that an orchestrator does not stop their nodes.
//
// A [Latch] that has opened never closes. Besides a compatible release, it opens for a release that can read parked
// state and, without automatic rollouts, for the only release that is left. An operator's override bypasses it. It
// checks only the schemas and a sample of the processes, and so does not promise that every process can move. With
// automatic rollouts, a callback, the review, then keeps a compatible node unready until its rollout has advanced far
// enough.
package readiness
