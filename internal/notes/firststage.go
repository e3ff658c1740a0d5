package notes

import "github.com/segue-cluster/segue"

// ChosenShards are those that a rollout moves first.
type ChosenShards struct {
	Request string          `json:"request"` // of the rollout; a start that was abandoned may have left the note
	Shards  []segue.ShardID `json:"shards"`
	// Canary lists the processes that an operator chose. If there are any, the first stage has no other shards.
	Canary []string `json:"canary,omitempty"`
}
