package cluster

import (
	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
)

// memberProfile is a profile as the leader passes it on with a lease.
type memberProfile struct {
	Node    segue.NodeID      `msgpack:"n"`
	Profile ownership.Profile `msgpack:"p"`
}

// Restricted returns the profiles of the members that should not receive shards if others can (see
// [ownership.Profile.Restricted]), as of this node's last lease renewal. By passing them to
// [ownership.Table.WithProfiles], any node can tell which targets the leader prefers.
func (c *Cluster) Restricted() map[segue.NodeID]ownership.Profile {
	byNode := map[segue.NodeID]ownership.Profile{}

	if grant := c.lastGrant.Load(); grant != nil {
		for _, m := range grant.Restricted {
			byNode[m.Node] = m.Profile
		}
	}

	return byNode
}

// restrictedMembers returns the restricted profiles of the live members. It runs on the leader.
func (c *Cluster) restrictedMembers() []memberProfile {
	var list []memberProfile

	c.machine.View(func(t *ownership.Table) {
		c.profiles.mu.Lock()
		defer c.profiles.mu.Unlock()

		for id, b := range c.profiles.reported {
			if b.Profile.Restricted() && t.Live(id, b.Inc) {
				list = append(list, memberProfile{Node: id, Profile: b.Profile})
			}
		}
	})

	return list
}
