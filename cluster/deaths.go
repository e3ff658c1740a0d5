package cluster

import (
	"context"
	"time"

	"github.com/segue-cluster/segue/cluster/deathwatch"
	"github.com/segue-cluster/segue/cluster/ownership"
)

// deathEvery is the interval between checks of the liveness locks of the nodes on this machine. A liveness lock is
// a file lock that a node holds for as long as it runs.
const deathEvery = 200 * time.Millisecond

// watchDeaths reports confirmed deaths of nodes on this machine to the leader, until ctx is done.
func (c *Cluster) watchDeaths(ctx context.Context) {
	if !c.locks.held() {
		return
	}

	boot := deathwatch.BootID()
	tick := time.NewTicker(deathEvery)

	defer tick.Stop()

	for {
		select {
		case <-tick.C:
		case <-ctx.Done():
			return
		}

		var here []ownership.Member

		c.machine.View(func(t *ownership.Table) {
			for id, m := range t.Members {
				if id != c.id && m.Host == boot && !m.Fenced {
					here = append(here, m)
				}
			}
		})

		for _, m := range here {
			if c.isDead(ctx, &m) {
				c.certify(ctx, &m)
			}
		}
	}
}

// isDead reports whether a node's liveness lock proves its death. The lock's directory depends on the cookie, so
// isDead checks the directories of every cookie that this node accepts.
func (c *Cluster) isDead(ctx context.Context, m *ownership.Member) bool {
	for _, dir := range c.lockDirs(c.identity.Keys()) {
		dead, err := deathwatch.Certify(dir, m.Node, m.Start)
		if err != nil {
			c.cfg.Logger.DebugContext(ctx, "failed to check a peer's liveness lock", "node", m.Node, "err", err)
		}

		if dead {
			return true
		}
	}

	return false
}

func (c *Cluster) certify(ctx context.Context, m *ownership.Member) {
	leader, ok := c.raft.Leader()
	if !ok || leader == m.Node {
		return // retried once a new leader is elected
	}

	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()

	if err := c.ask(ctx, leader, opCertify, &nodeBody{Node: m.Node, Inc: m.Inc}, nil); err != nil {
		c.cfg.Logger.DebugContext(ctx, "failed to confirm a peer's death", "node", m.Node, "err", err)
	}
}
