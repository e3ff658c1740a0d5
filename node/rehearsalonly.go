package node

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
	c.Store, c.RequireSharedStore = nil, false
	c.Mirrors = 0
	c.Takeover = ""
	c.NotifySocket = ""
	c.AutoRollout = false
	c.Rollout = RolloutPolicy{}
	c.RolloutHooks = RolloutHooks{}
}
