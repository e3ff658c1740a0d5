package node

import (
	"context"

	"github.com/segue-cluster/segue/cluster/ownership"
	"github.com/segue-cluster/segue/node/internal/coldstart"
)

// assembleColdStart creates the guard that checks a release that is deployed while no other node runs. A node
// needs it if it has a store, whose processes the release must be able to read, or automatic rollouts, whose
// before_move hook must run first. [Node.openStorage] gives the guard the store.
func (n *Node) assembleColdStart() {
	if n.storage.policy.Storage == ownership.StorageNone && n.rollouts == nil {
		return
	}

	n.coldStart = &coldstart.Guard{
		Release: n.cfg.Release, Cluster: n.cluster, Host: n.host, Lifecycle: &n.lifecycle, Admission: n.admission, Log: n.log,
	}
	n.coldStart.Init()
	n.compat.ColdStart = n.coldStart

	if n.rollouts != nil {
		n.rollouts.Stored = n.coldStart.Previous
	}
}

func (n *Node) guardColdStart(ctx context.Context) {
	if n.coldStart != nil {
		n.coldStart.Run(ctx)
	}
}
