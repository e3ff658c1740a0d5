package cluster

import (
	"context"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/cluster/internal/deathwatch"
	"github.com/segue-cluster/segue/cluster/internal/request"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
)

// deathEvery is the interval between checks of the liveness locks of the nodes on this machine. A liveness lock is
// a file lock that a node holds for as long as it runs.
const deathEvery = 200 * time.Millisecond

// A witness reports the deaths that liveness locks prove. Nothing else is proof: a firewall or a proxy can refuse
// connections to a node that still serves, and a lock file can be missing while its node runs.
type witness struct{ c *Cluster }

// watch reports confirmed deaths of nodes on this machine to the leader, until ctx is done.
func (w witness) watch(ctx context.Context) {
	if !w.c.locks.held() {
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

		var here []request.NodeBody

		w.c.machine.View(func(t *ownership.Table) {
			for id, m := range t.Members {
				if id != w.c.id && m.Host == boot && !m.Fenced {
					here = append(here, request.NodeBody{Node: id, Inc: m.Inc, Start: m.Start})
				}
			}
		})

		for _, m := range here {
			if w.isDead(ctx, &m) {
				w.certify(ctx, &m)
			}
		}
	}
}

// isDead reports whether a node's liveness lock proves its death. The lock's directory depends on the cookie, so
// isDead checks the directories of every cookie that this node accepts.
func (w witness) isDead(ctx context.Context, m *request.NodeBody) bool {
	if w.c.locks.simulated != nil {
		return w.c.locks.simulated.LockReleased(m.Start)
	}

	for _, dir := range w.c.lockDirs(w.c.identity.Keys()) {
		dead, err := deathwatch.Certify(dir, m.Node, m.Start)
		if err != nil {
			w.c.cfg.Logger.DebugContext(ctx, "failed to check a peer's liveness lock", "node", m.Node, "err", err)
		}

		if dead {
			return true
		}
	}

	return false
}

func (w witness) certify(ctx context.Context, m *request.NodeBody) {
	elector(w).replaceDead(ctx, m)

	leader, ok := w.c.raft.Leader()
	if !ok || leader == m.Node {
		return // retried once a new leader is elected
	}

	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()

	if err := request.OpCertify.Tell(ctx, w.c, leader, m); err != nil {
		w.c.cfg.Logger.DebugContext(ctx, "failed to confirm a peer's death", "node", m.Node, "err", err)
	}
}

// recordDeath handles [request.OpCertify] on the leader.
func (c *Cluster) recordDeath(_ context.Context, _ segue.NodeID, b *request.NodeBody) error {
	defer wake(c.wakeDuties)

	return c.leases.Certify(b.Node, b.Inc)
}

// recordRestart handles [request.OpRestarted] on the leader.
func (c *Cluster) recordRestart(_ context.Context, _ segue.NodeID, b *request.NodeBody) (*struct{}, error) {
	c.leases.Superseded(b.Node, b.Inc)

	return &struct{}{}, nil
}
