package node

import (
	"fmt"
	"maps"
	"slices"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/node/internal/host"
)

// rehearsalCluster is the cluster of nodes with --rehearsal-only, which thus cannot join a real one.
const rehearsalCluster = "segue-rehearsal"

// isolate detaches a node with --rehearsal-only from everything that its program has configured outside it.
func isolate(c *Config) {
	if c.rehearsalOnly == "" {
		return
	}

	c.Cluster, c.Release = rehearsalCluster, c.rehearsalOnly
	c.Store = nil
	c.Takeover = ""
	c.NotifySocket = ""
	c.AutoRollout = false
	c.Rollout = RolloutPolicy{}
	c.RolloutHooks = RolloutHooks{}
}

// withholdAllKinds keeps the processes of a node with --rehearsal-only as they were restored.
func (n *Node) withholdAllKinds() {
	n.host.Withhold(&host.Withholding{
		Kinds: slices.Collect(maps.Keys(n.host.Kinds)),
		Why:   fmt.Errorf("this node runs with --rehearsal-only: %w", segue.ErrRefused),
	})
}
