// Package autorollout turns a plain deployment into a staged rollout. The orchestrator knows only readiness and
// SIGTERM, so the nodes of a joining release drive the rollout themselves. They stay unready until they hold as
// many shards as they can take: half, for example, when two of four new nodes have joined.
//
// [Decide] is a pure function of the replicated table, and every node of the release acts on it.
// Each action is idempotent or a compare-and-swap, so there is no coordinator to elect, and
// neither the leader nor the old nodes need to know about automatic rollouts.
package autorollout
