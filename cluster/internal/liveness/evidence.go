package liveness

import (
	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/cluster/internal/lease"
	"github.com/segue-cluster/segue/cluster/internal/succession"
	"github.com/segue-cluster/segue/internal/cluster/gossip"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
)

// lapsedAfter is the silence after which a member has missed a renewal.
const lapsedAfter = 2 * lease.RenewEvery

// Evidence returns what this leader knows about the members.
func (s *Subsystem) Evidence(t *ownership.Table) *succession.Evidence {
	ev := &succession.Evidence{Members: make(map[segue.NodeID]succession.Member, len(t.Members)), ReleaseWait: s.cfg.FenceAfter}

	for id, m := range t.Members {
		ev.Members[id] = s.EvidenceOf(&m)
	}

	for _, g := range s.local.Gossip.Members() {
		if known, member := ev.Members[g.Node]; member && t.Members[g.Node].Start == g.Start {
			known.Gossiped, known.Stopping = true, g.Meta.Flags.Has(gossip.FlagStopping)
			ev.Members[g.Node] = known
		}
	}

	return ev
}

// EvidenceOf returns what this leader knows about one member, except by gossip.
func (s *Subsystem) EvidenceOf(m *ownership.Member) succession.Member {
	told := s.Absences.Of(m)
	known := succession.Member{
		Leased: s.Leases.Leased(m, s.cfg.Clock()), Checkpointed: told.Checkpointed, Reserved: told.Reserved, Abandoned: told.Abandoned,
		Remembered: s.local.Remembered.Members[m.Node].Inc == m.Inc,
	}

	known.Lapsed = !s.Leases.RenewedSince(m, s.cfg.Clock()-int64(lapsedAfter))
	known.Crashed = s.Leases.Dead(m)
	known.Abandoned = known.Abandoned || s.Leases.Evicted(m) // an eviction is recorded before the member is abandoned
	known.Offer, known.Heard = s.Leases.Reports.offer(m)

	reported := s.Profiles.Of(m)
	known.Withdrawn, known.Offer.Standings = reported.Withdrawn, reported.Standings

	return known
}
