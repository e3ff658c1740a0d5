// Package coldstart checks a release that is deployed while its service is scaled to zero. No
// running node can be compared with it then, and no shard has to move, so it would skip both the
// compatibility check and its rollout.
//
// The cluster therefore records the build in service, in a note and, for a cluster that forms anew,
// in a shared store. A node of another build loads nothing from the store until a sample of the
// stored processes has passed and an automatic rollout, if configured, has run its before_move hook.
package coldstart
