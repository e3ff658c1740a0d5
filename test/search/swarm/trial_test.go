//go:build scenarios

package swarm_test

import (
	"context"
	"fmt"
	"time"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
)

// rollIntoExtendedTrial is [world.roll] for a rollout that the leader treats as automatic. The rollout completes after a short
// bake, so faults and the stops of the old nodes occur while the extended trial keeps its mirrors.
func (w *world) rollIntoExtendedTrial(to release) bool {
	request := admin.StartRequest{To: to.String(), Stages: []int{50, 100}, MaxQuarantined: new(100), BakeMS: 500}

	revision := w.command(fmt.Sprintf("roll out %v with an extended trial", to), func(ctx context.Context, c *admin.Client) (admin.Rollout, error) {
		history, err := c.Rollouts(ctx)
		if err != nil {
			return admin.Rollout{}, err
		}

		var latest admin.Rollout
		if len(history) > 0 {
			latest = history[0]
		}

		if latest.Automatic && latest.To == request.To {
			return latest, nil // the response to an earlier attempt was lost
		}

		request.RequestID = ownership.Automatic{Revision: latest.Revision + 1, Replicas: w.Nodes}.RequestID(request.To)

		return w.unlessNeedless(c.StartRollout(ctx, request))
	}).Revision
	if revision == needless {
		return true
	}

	w.mayStrike(4)

	won := w.outcome(revision, to)
	if !won && !w.step.disturbed {
		w.fatalf("rolled back", "rollout %d, without a fault", revision)
	}

	w.mayStrike(2)
	w.sleep(upTo(w.rand, 2*time.Second))

	return won
}
