// Package coldstart checks a release that is deployed while its service is scaled to zero. No
// running node can be compared with it then, and no shard has to move, so it would skip both the
// compatibility check and its rollout.
//
// The cluster therefore records which build (a release name and a digest of its schemas) is in service. It does so
// in a note, and also in a shared store, in case the cluster forms anew without its Raft log; the store also lists the rejected releases.
// A node of another
// build loads nothing from the store until it has successfully decoded a sample of the stored processes and an
// automatic rollout, if configured, has run its before_move hook.
package coldstart
