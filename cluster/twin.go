package cluster

import (
	"fmt"
	"slices"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/cluster/internal/lease"
	"github.com/segue-cluster/segue/internal/cluster/gossip"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
)

// twinWait is how long the leader delays a restarted node's Join to see whether its previous incarnation still
// runs. It covers four renewals and their latency, because a machine may be busy, and a node that is mistaken for
// dead loses its state.
const twinWait = 4*lease.RenewEvery + 4*grantEvery

// twin refuses a Join while an earlier incarnation of the same node still renews its lease, which means that the
// data directory was copied. It runs on the leader.
func (c *Cluster) twin(req ownership.Join) error {
	var m ownership.Member

	c.machine.View(func(t *ownership.Table) { m = t.Members[req.Node] })

	if m.Node.IsZero() || m.Start == req.Start || m.Fenced {
		return nil
	}

	heard, first := c.leases.Restarting(&m, req.Start, c.cfg.Clock())

	switch {
	case first == 0:
		return segue.ErrNoLeader
	case heard > first+int64(lease.RenewEvery): // the margin excludes a renewal that was in flight when its sender crashed
		return twinError(&m)
	case heard > 0 && time.Duration(c.cfg.Clock()-first) < twinWait, witness{c}.mayServeElsewhere(&m, &req):
		return fmt.Errorf("checking whether the previous incarnation of node %s has exited: %w", req.Node, segue.ErrRetry)
	}

	return nil
}

// twinError returns the error that makes a node exit because m is running with the same data directory or a copy of it.
func twinError(m *ownership.Member) error {
	return fmt.Errorf("node %s is running at %s with the same data directory or a copy of it: start this node with an empty "+
		"data directory: %w", m.Name, m.Addrs.Gossip, segue.ErrFenced)
}

// mayServeElsewhere reports whether member m may still be serving at an address other than the one in the join request.
// A member that is cut off sends no renewals, so only the expiry of its lease proves that it has stopped.
func (w witness) mayServeElsewhere(m *ownership.Member, req *ownership.Join) bool {
	c := w.c
	if !m.Hosting || m.Suspended || m.Addrs.Gossip == req.Addrs.Gossip || c.absences.of(m).checkpointed {
		return false
	}

	// A restart of all nodes does not wait: no earlier run is left, and the first leader knows of no lease.
	survivors := slices.ContainsFunc(c.gossip.Members(), func(g gossip.Member) bool {
		return g.Status.Live() && c.remembered.Members[g.Node].Start == g.Start
	})
	recent := c.leases.inherited.Load() || c.leases.RenewedSince(m, 0)

	return (survivors || recent) && c.leases.MayServe(m, c.cfg.Clock())
}
