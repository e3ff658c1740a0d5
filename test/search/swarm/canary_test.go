//go:build scenarios

package swarm_test

import "github.com/segue-cluster/segue/admin"

// mayAddCanary lets the rollouts of some seeds begin with the shards of two busy accounts. It draws no random number.
func (w *world) mayAddCanary(request *admin.StartRequest) {
	if w.plan.seed%50 == 7 && !w.App.Alone {
		request.Canary, request.StageMS = []string{"plain/a", "plain/b"}, 1
	}
}
