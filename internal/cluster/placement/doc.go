// Package placement chooses nodes for shards when a cluster forms, a node drains or a node dies; services should
// not import it.
//
// Its functions are pure: they read a table and return commands or nodes. Only [MirrorBalancer] has
// state. Moves between releases are decided by package rollout.
//
// # Guarantees
//
// Equal tables yield equal results. No shard is assigned to a fenced or draining node, or to a
// keeper. Every command is accepted by the table for which it was computed. A function returns
// no more commands once its commands were applied, and never undoes the work of an active
// rollout. No move brings the copies of a shard closer together while a farther node has room; see [Route].
// Within that rule, receiving nodes end up with shard counts as even as their existing load allows.
//
// # Limitations
//
// Placement does not consider a shard's size or a node's reachability. It knows about free
// memory only from profiles.
package placement
