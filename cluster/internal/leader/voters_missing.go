package leader

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/cluster/internal/request"
	"github.com/segue-cluster/segue/internal/cluster/gossip"
	"github.com/segue-cluster/segue/internal/cluster/voters"
)

// serveMissing handles [request.OpMissing].
func (s *Subsystem) serveMissing(_ context.Context, _ segue.NodeID, q *request.MissingRequest) (*request.MissingBody, error) {
	return &request.MissingBody{For: missingFor(s.local.Gossip.Members(), q.Node, time.Now()).Milliseconds()}, nil
}

// missingFor returns how long ago gossip lost the last run of a node, or 0 if the node is alive or unknown.
func missingFor(members []gossip.Member, node segue.NodeID, now time.Time) time.Duration {
	var since time.Time

	for i := range members {
		switch m := &members[i]; {
		case m.Node != node:
		case m.Status.Live():
			return 0
		case m.Since.After(since):
			since = m.Since
		}
	}

	if since.IsZero() {
		return 0
	}

	return now.Sub(since)
}

// search reports whether a responding node has missed a voter for FenceAfter.
//
// A fence must outwait leases, so each leader counts a node's silence from its own election. While the quorum depends on
// a node in a crash loop, no leader lasts that long. Replacing a voter is safe at any time, so the silence that any node
// has seen is enough for it.
func (v *votersWork) search(ctx context.Context, view *voters.View, voter segue.NodeID) bool {
	var (
		wg      sync.WaitGroup
		missing atomic.Bool
	)

	for _, s := range view.Servers {
		if v.progress[s.ID].Missed > 0 {
			continue
		}

		wg.Go(func() {
			a, err := request.OpMissing.Ask(ctx, v.local, s.ID, &request.MissingRequest{Node: voter})
			if err == nil && a.For >= v.cfg.FenceAfter.Milliseconds() {
				missing.Store(true)
			}
		})
	}

	wg.Wait()

	return missing.Load()
}
