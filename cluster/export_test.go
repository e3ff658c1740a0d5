package cluster

// Impersonate makes a node that has not run yet introduce itself as a released version of Segue. All of those spoke protocol 1.
func (c *Cluster) Impersonate(version string, protocol uint16) {
	c.protocols = protocolRange{min: 1, max: protocol, build: version}
	c.refreshMeta()
}

// Unserved returns the numbers of the operations that have no handler.
func (c *Cluster) Unserved() []int { return c.mux.Unserved() }
