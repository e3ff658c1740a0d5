package api

import (
	"slices"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/cluster/fitness"
	"github.com/segue-cluster/segue/internal/cluster/membership"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/text/phrase"
)

// reportSlowParts adds a reason to s for each slow processor, disk or link.
func (b *Backend) reportSlowParts(s *admin.Status) {
	for _, f := range b.Sampler.Report().Findings {
		text, next := b.describeSlow(f)
		worsen(s, admin.Degraded, next, text)
	}
}

// flagSlow flags each live member that a finding singles out.
func (b *Backend) flagSlow(members []membership.Member) []membership.Member {
	for _, f := range b.Sampler.Report().Findings {
		i := slices.IndexFunc(members, func(m membership.Member) bool { return m.Node == f.Node && m.Status() == "alive" })
		if i >= 0 && f.Part != fitness.Disks && f.Part != fitness.Link {
			text, _ := b.describeSlow(f)
			members[i].Flags = append(members[i].Flags, membership.Flag{Code: phrase.SlowFlag, Text: text})
		}
	}

	return members
}

func (b *Backend) describeSlow(f fitness.Finding) (text, next string) {
	var m ownership.Member

	b.Cluster.Table(func(t *ownership.Table) { m = t.Members[f.Node] })

	return f.Describe(b.Peers.NameOf(f.Node), b.Peers.NameOf(f.Peer), m.Draining || !m.Hosting)
}
