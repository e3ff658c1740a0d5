package notes

import "github.com/segue-cluster/segue"

// ChosenShards are those that a rollout moves first.
type ChosenShards struct {
	// Request is the rollout's request ID. The note is written before the rollout starts, so a different ID shows
	// that it belongs to an earlier request that never started its rollout.
	Request string          `json:"request"`
	Shards  []segue.ShardID `json:"shards"`
	// Canary lists the processes that an operator chose. If there are any, the first stage has no other shards.
	Canary []string `json:"canary,omitempty"`
}
