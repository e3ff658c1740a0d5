// Package release is the subsystem that judges a new release and leads it through its rollout. It owns the checks and
// rehearsals before a rollout, the replays that compare answers, the gates, the hooks, automatic rollouts, and the
// clients that are passed between releases.
//
// It may use the subsystems core and process. It runs handlers only on copies of processes, and moves none: the leader
// assigns shards, and their owners move them.
package release
