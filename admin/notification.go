package admin

import (
	"time"

	"github.com/segue-cluster/segue"
)

// A Notification is the JSON body of a request to a cluster's webhook.
type Notification struct {
	// Key is an idempotency key. It is the same for all attempts, from any node.
	Key string `json:"key"`
	// Type is "rollback", "rollout_failed", "loss" or "hook_failed". Later releases may add types.
	Type    string    `json:"type"`
	Cluster string    `json:"cluster"`
	Index   uint64    `json:"index"` // Raft index of the first [Event] that the notification reports
	Time    time.Time `json:"time"`  // of that event
	Text    string    `json:"text"`  // what happened and why

	Rollout segue.Revision  `json:"rollout,omitempty"`
	Node    string          `json:"node,omitempty"`   // name of the node that a loss happened on
	Shards  []segue.ShardID `json:"shards,omitempty"` // shards that lost processes
	Lost    uint64          `json:"lost,omitempty"`   // number of processes
}
