// Package manual starts an operator's rollout to a release whose nodes may have started one by themselves.
package manual

import (
	"context"
	"errors"
	"slices"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/text/releasename"
)

// A Starter gives an operator's request precedence over an automatic rollout to the same release.
type Starter struct {
	// Begin starts a rollout, and refuses while another is active.
	Begin func(context.Context, admin.StartRequest) (admin.Rollout, error)
	// List returns the rollouts, the latest first.
	List func(context.Context) ([]admin.Rollout, error)
	// Status returns the cluster's status.
	Status func(context.Context) (admin.Status, error)
}

// Start begins the requested rollout, for which it supersedes an automatic one to the same release. If that one has already moved every
// shard, and its old nodes still run, nothing is left for the request to decide, and Start returns it instead.
func (s Starter) Start(ctx context.Context, r admin.StartRequest) (admin.Rollout, error) {
	ro, err := s.Begin(ctx, r)

	for _, again := range [...]bool{true, false} {
		if !errors.Is(err, segue.ErrRefused) {
			break
		}

		list, unlisted := s.List(ctx)
		if unlisted != nil || len(list) == 0 || !list[0].Automatic || !releasename.Matches(list[0].To, r.To) {
			break
		}

		switch automatic := list[0]; {
		case movedAll(&automatic) && !s.runs(ctx, automatic.From): // it belongs to an earlier deploy
			return ro, err
		case movedAll(&automatic):
			automatic.Warnings = []string{"the nodes have already rolled out this release, with their own stages and gates"}

			return automatic, nil
		case again && (!automatic.Phase.Ended() || automatic.Aborted): // an earlier attempt may have aborted it
			r.To = automatic.To // its version alone may be the name of the release that it replaces
			r.Supersede = r.Supersede || !automatic.Phase.Ended()
			ro, err = s.Begin(ctx, r)
		}
	}

	return ro, err
}

func (s Starter) runs(ctx context.Context, release string) bool {
	status, err := s.Status(ctx)

	return err == nil && slices.ContainsFunc(status.Releases, func(r admin.Release) bool { return r.Release == release && r.Nodes > 0 })
}

func movedAll(ro *admin.Rollout) bool {
	return slices.Contains([]admin.Phase{admin.Baking, admin.Finalizing, admin.Completed}, ro.Phase) && ro.Share.At == ro.Share.Total
}
