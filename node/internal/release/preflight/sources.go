package preflight

import (
	"context"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/base/clock"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/node/internal/core/peer"
)

// askSource repeats a request to a node that a rollout takes shards from, for up to ownerWait while that node is down.
// The nodes of a release in a crash loop may never all run at once, so a check must collect their answers one by one.
//
// If the node is fenced or leaves meanwhile, the answer is empty: a check that began now would not ask it.
func askSource[A any](ctx context.Context, pf *Checker, node segue.NodeID, ask func() (*A, error)) (*A, error) {
	for began := time.Now(); ; {
		a, err := ask()

		switch {
		case err == nil, peer.Permanent(err):
			return a, err
		case pf.gone(node):
			return new(A), nil
		case time.Since(began) >= ownerWait || !clock.Pause(ctx, shardPause):
			return nil, err
		}
	}
}

func (pf *Checker) gone(node segue.NodeID) (gone bool) {
	pf.Cluster.Table(func(t *ownership.Table) {
		m, member := t.Members[node]
		gone = !member || m.Fenced
	})

	return gone
}
