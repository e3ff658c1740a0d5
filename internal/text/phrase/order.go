package phrase

import (
	"fmt"

	"github.com/segue-cluster/segue/admin"
)

// Stage briefly names a stage of a rollout, counted from 0, by what it changes.
func Stage(ro *admin.RolloutSummary, i int) string {
	if len(ro.ClientStages) != len(ro.Stages) {
		return fmt.Sprintf("%d%%", ro.Stages[i])
	}

	shards, clients := 0, 0
	if i > 0 {
		shards, clients = ro.Stages[i-1], ro.ClientStages[i-1]
	}

	switch {
	case ro.ClientStages[i] == clients:
		return fmt.Sprintf("shards %d%%", ro.Stages[i])
	case ro.Stages[i] == shards:
		return fmt.Sprintf("clients %d%%", ro.ClientStages[i])
	case ro.Stages[i] < ro.ClientStages[i]:
		return fmt.Sprintf("clients %d%%, shards %d%%", ro.ClientStages[i], ro.Stages[i])
	}

	return fmt.Sprintf("shards %d%%, clients %d%%", ro.Stages[i], ro.ClientStages[i])
}

// Order says what a rollout moves first, and why.
func Order(o *admin.Order) string { return fmt.Sprintf("%s first, because %s", o.First, o.Reason) }
