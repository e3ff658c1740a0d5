package node

import (
	"context"

	"github.com/segue-cluster/segue/cluster/ownership"
	"github.com/segue-cluster/segue/node/internal/coldstart"
)

// assembleColdStart connects the guard of a node that has a store to check, or hooks to run before
// it serves a checkpoint. [Node.openStorage] adds the store.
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
