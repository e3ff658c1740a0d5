package node

import (
	"fmt"
	"maps"
	"slices"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/node/internal/core/kind"
)

// rehearsalCluster is the cluster name of nodes with --rehearsal-only, which keeps them from joining a real
// cluster.
const rehearsalCluster = "segue-rehearsal"

// isolate detaches a node with --rehearsal-only from the cluster, store, takeover socket, systemd and rollout
// hooks that its program has configured.
func isolate(c *Config) {
	if c.rehearsalOnly == "" {
		return
	}

	c.Cluster, c.Release = rehearsalCluster, c.rehearsalOnly
	c.Store = nil
	c.Mirrors = 0
	c.Takeover = ""
	c.NotifySocket = ""
	c.AutoRollout = false
	c.Rollout = RolloutPolicy{}
	c.RolloutHooks = RolloutHooks{}
}

// withholdAllKinds keeps handlers from running on the processes of a node with --rehearsal-only, so that they stay
// as they were restored from the backup.
func (n *Node) withholdAllKinds() {
	n.host.Withhold(kind.RehearsalOnly, &kind.Withholding{
		Kinds: slices.Collect(maps.Keys(n.kinds.Kinds)),
		Why:   fmt.Errorf("this node runs with --rehearsal-only: %w", segue.ErrRefused),
	})
}
