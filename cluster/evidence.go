package cluster

import (
	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/cluster/internal/lease"
	"github.com/segue-cluster/segue/cluster/internal/succession"
	"github.com/segue-cluster/segue/internal/cluster/gossip"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
)

// lapsedAfter is the silence after which a member has missed a renewal.
const lapsedAfter = 2 * lease.RenewEvery

// evidence returns what this leader knows about the members.
func (c *Cluster) evidence(t *ownership.Table) *succession.Evidence {
	ev := &succession.Evidence{Members: make(map[segue.NodeID]succession.Member, len(t.Members)), ReleaseWait: c.cfg.FenceAfter}

	for id, m := range t.Members {
		ev.Members[id] = c.evidenceOf(&m)
	}

	for _, g := range c.gossip.Members() {
		if known, member := ev.Members[g.Node]; member && t.Members[g.Node].Start == g.Start {
			known.Gossiped, known.Stopping = true, g.Meta.Flags.Has(gossip.FlagStopping)
			ev.Members[g.Node] = known
		}
	}

	return ev
}

// evidenceOf returns what this leader knows about one member, except by gossip.
func (c *Cluster) evidenceOf(m *ownership.Member) succession.Member {
	told := c.absences.of(m)
	known := succession.Member{
		Leased: c.leases.Leased(m, c.cfg.Clock()), Checkpointed: told.checkpointed, Reserved: told.reserved, Abandoned: told.abandoned,
		Remembered: c.remembered.Members[m.Node].Inc == m.Inc,
	}

	known.Lapsed = !c.leases.RenewedSince(m, c.cfg.Clock()-int64(lapsedAfter))
	known.Crashed = c.leases.Dead(m)
	known.Abandoned = known.Abandoned || c.leases.Evicted(m) // an eviction is recorded before the member is abandoned
	known.Offer, known.Heard = c.leases.reports.offer(m)

	reported := c.profiles.of(m)
	known.Withdrawn, known.Offer.Standings = reported.Withdrawn, reported.Standings

	return known
}
