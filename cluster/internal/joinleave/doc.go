// Package joinleave forms or joins a cluster, follows the log as an observer, and leaves, resigns or withdraws at a stop.
//
// It may use packages request, local and liveness, and it is the only subsystem that bootstraps Raft. It acts only for this node, and
// asks the leader for everything else.
package joinleave
