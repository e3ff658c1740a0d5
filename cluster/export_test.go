package cluster

import (
	"github.com/segue-cluster/segue/cluster/internal/local"
)

// Impersonate makes a node that has not run yet introduce itself as a released version of Segue. All of those spoke protocol 1.
func (c *Cluster) Impersonate(version string, protocol uint16) {
	c.local.Protocols = local.ProtocolRange{Min: 1, Max: protocol, Build: version}
	c.local.RefreshMeta()
}

// Unserved returns the numbers of the operations that have no handler.
func (c *Cluster) Unserved() []int { return c.local.Mux.Unserved() }
