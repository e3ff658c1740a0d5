package seguetest

import "github.com/segue-cluster/segue/internal/testkit/memnet"

// networkHolder is embedded in [Cluster], so that Segue's own tests can get the simulated network with [memnet.Of]
// and inject faults that the public API does not offer.
type networkHolder = memnet.Holder

// Addr returns the gossip address of the machine with a Config.Name, for use in Config.Join.
// The machine need not run a node yet.
func (c *Cluster) Addr(name string) string { return c.core.Addr(name) }

// Partition silently blocks all traffic between the machines of the given nodes and all other
// machines, including those added later. Partitions accumulate until [Cluster.Heal].
func (c *Cluster) Partition(side ...*Node) { c.core.Partition(cores(side)...) }

// Heal removes all partitions.
func (c *Cluster) Heal() { c.core.Heal() }
