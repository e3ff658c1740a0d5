package notes

import "github.com/segue-cluster/segue"

// ChosenShards are those that a rollout moves first.
type ChosenShards struct {
	Request string          `json:"request"` // the rollout's request ID, to detect a note left by an abandoned start
	Shards  []segue.ShardID `json:"shards"`
	// Canary lists the processes that an operator chose. If there are any, the first stage has no other shards.
	Canary []string `json:"canary,omitempty"`
}
