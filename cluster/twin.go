package cluster

import (
	"fmt"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/cluster/ownership"
)

// twinWait is how long the leader delays a restarted node's Join to see whether its previous incarnation still
// runs. It covers four renewals and their latency, because a machine may be busy, and a node that is mistaken for
// dead loses its state.
const twinWait = 4*renewEvery + 4*grantEvery

// twin refuses a Join while an earlier incarnation of the same node still renews its lease, which means that the
// data directory was copied. It runs on the leader.
func (c *Cluster) twin(req ownership.Join) error {
	var m ownership.Member

	c.machine.View(func(t *ownership.Table) { m = t.Members[req.Node] })

	if m.Node.IsZero() || m.Start == req.Start || m.Fenced {
		return nil
	}

	heard, first := c.leases.twin(&m, req.Start)

	switch {
	case first == 0:
		return segue.ErrNoLeader
	case heard > first+int64(renewEvery): // the margin excludes a renewal that was in flight when its sender crashed
		return fmt.Errorf("node %s is running at %s with the same data directory or a copy of it: start this node with an empty "+
			"data directory: %w",
			m.Name, m.Addrs.Gossip, segue.ErrFenced)
	case heard > 0 && time.Duration(c.cfg.Clock()-first) < twinWait:
		return fmt.Errorf("checking whether the previous incarnation of node %s has exited: %w", req.Node, segue.ErrRetry)
	}

	return nil
}

// twin returns the time of a member's last renewal, 0 if it holds no lease or is confirmed dead. It also returns
// when the run with the given start token first asked to join, 0 if this node does not lead yet.
func (l *leases) twin(m *ownership.Member, start uint64) (heard, first int64) {
	l.mu.Lock()
	defer l.mu.Unlock()

	if l.since == 0 {
		return 0, 0
	}

	if l.twins[m.Node].start != start {
		l.twins[m.Node] = twin{start: start, first: l.now()}
	}

	h, held := l.held[m.Node]
	if dead := l.certain[m.Node] == m.Inc; held && h.runs && h.inc == m.Inc && !dead && l.now() < h.heard+l.length {
		heard = h.heard
	}

	return heard, l.twins[m.Node].first
}

// A twin is a new run of a node that asks to join while an earlier incarnation is still a member.
type twin struct {
	start uint64
	first int64 // when it first asked to join
}
