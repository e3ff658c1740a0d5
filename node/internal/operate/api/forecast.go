package api

import (
	"context"
	"slices"
	"strings"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/cluster/placement"
	"github.com/segue-cluster/segue/internal/shard/notes"
	"github.com/segue-cluster/segue/node/internal/core/peer"
	"github.com/segue-cluster/segue/node/internal/operate/forecast"
)

// OpProtection asks a node how it protects its state.
const OpProtection = peer.Op[struct{}, forecast.Protection](peer.MethodProtection)

// Forecast implements [httpapi.AdminBackend].
func (b *Backend) Forecast(ctx context.Context) admin.LossForecast {
	reports := map[string]*forecast.Protection{}
	everyone := b.membersWhere(func(*ownership.Member) bool { return true })
	failures := askEach(ctx, b.Peers, everyone, troubleTimeout, OpProtection, &struct{}{},
		func(node string, p *forecast.Protection) { reports[node] = p })

	var c forecast.Cluster

	nodes := map[segue.NodeID]*forecast.Node{}
	members := b.Members(ctx)

	b.Cluster.Table(func(t *ownership.Table) {
		hosts := placement.Hosts(t, placement.Any)

		for _, m := range members {
			nodes[m.ID] = &forecast.Node{
				Name: m.Node, Release: m.Release, Protection: reports[m.Node],
				Location:     ownership.Location{Zone: m.Zone, Machine: m.Machine, Host: m.Host},
				Voter:        m.Raft == admin.RaftVoter || m.Raft == admin.RaftLeader,
				Down:         !t.Serves(m.ID, m.Incarnation) || m.Status == admin.StatusFailed,
				TakesMirrors: slices.Contains(hosts, m.ID),
				Ephemeral:    notes.Ephemeral.Of(m.Incarnation).Read(t).Found,
			}
			c.Nodes = append(c.Nodes, nodes[m.ID])
		}

		for id, row := range t.All() {
			s := forecast.Shard{ID: id, Mirror: nodes[row.Mirror.Node]}
			if t.Live(row.Owner, row.OwnerInc) {
				s.Owner = nodes[row.Owner]
			}

			if q := t.Isolated(id); q != nil {
				s.Quarantined, _, _ = strings.Cut(q.Process, "/")
			}

			c.Shards = append(c.Shards, s)
		}
	})

	return admin.LossForecast{Predictions: forecast.Predict(&c), Errors: failures}
}
