package membership

import (
	"cmp"
	"slices"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/cluster/gossip"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/cluster/voters"
)

// List returns every node in the view, sorted by release, name and ID.
func List(v *View) []Member {
	all := map[segue.NodeID]*Member{}

	for id, m := range v.Table.Members {
		all[id] = memberOf(&m)
		all[id].Profile = v.Table.Profiles[id]
		all[id].Profile.Zone, all[id].Profile.Machine = v.Table.Location(id).Zone, v.Table.Location(id).Machine
		all[id].Awaited = v.Table.Awaited(id) || (v.Leases[id].Awaited && v.Leases[id].Silent > firstLease && Needed(v.Table, id))

		if l, ok := v.Leases[id]; ok {
			all[id].Lease = &l
		}
	}

	countShards(v.Table, all)

	for id, votes := range v.Voters {
		m := all[id]
		if m == nil {
			m = &Member{Node: id}
			all[id] = m
		}

		m.Raft = roleOf(votes, id == v.Leader)
	}

	for id, m := range v.Table.Members {
		if len(v.Voters) > voters.Standbys && !m.Fenced && all[id].Raft == RoleNone {
			all[id].Raft = RoleObserver
		}
	}

	for _, g := range starts(v) {
		addGossip(v, all, g)
	}

	list := make([]Member, 0, len(all))
	for _, m := range all {
		list = append(list, *m)
	}

	slices.SortFunc(list, func(a, b Member) int {
		return cmp.Or(cmp.Compare(a.Release, b.Release), cmp.Compare(a.Name.String(), b.Name.String()),
			slices.Compare(a.Node[:], b.Node[:]))
	})

	flag(v, list)

	return list
}

func memberOf(m *ownership.Member) *Member {
	name, err := segue.ParseNodeName(m.Name)
	if err != nil {
		name = segue.NodeName{} // a member without a valid name is displayed by its ID
	}

	return &Member{
		Node: m.Node, Name: name, Inc: m.Inc, Release: m.Release, Addrs: m.Addrs, Host: m.Host, Hosting: m.Hosting,
		Draining: m.Draining, Fenced: m.Fenced, Raft: RoleNone,
	}
}

func countShards(t *ownership.Table, all map[segue.NodeID]*Member) {
	for i := range t.Shards {
		s := &t.Shards[i]
		if m := all[s.Owner]; m != nil {
			m.Shards++
		}

		if m := all[s.Assigned]; m != nil && s.Assigned != s.Owner {
			m.Arriving++
		}
	}
}

func roleOf(votes, leads bool) Role {
	switch {
	case leads && votes:
		return RoleLeader
	case votes:
		return RoleVoter
	}

	return RoleNonvoter
}

// starts picks one gossip record for each node, since gossip has one for each run. It prefers a live run, then the
// run in the table, then the most recently changed record.
func starts(v *View) map[segue.NodeID]*gossip.Member {
	picked := map[segue.NodeID]*gossip.Member{}

	for i := range v.Gossip {
		g := &v.Gossip[i]
		member := v.Table.Members[g.Node].Start

		if p := picked[g.Node]; p == nil || cmp.Or(boolToInt(g.Status.Live())-boolToInt(p.Status.Live()),
			boolToInt(g.Start == member)-boolToInt(p.Start == member), g.Since.Compare(p.Since)) > 0 {
			picked[g.Node] = g
		}
	}

	return picked
}

// addGossip adds what gossip says of a node.
func addGossip(v *View, all map[segue.NodeID]*Member, g *gossip.Member) {
	m := all[g.Node]

	switch {
	case m == nil && !g.Status.Live():
		return // it is gone, and only gossip remembers it
	case m == nil:
		m = &Member{Node: g.Node, Raft: RoleNone}
		all[g.Node] = m
	}

	m.Gossip, m.Since = g.Status, g.Since

	if _, member := v.Table.Members[g.Node]; !member {
		m.Name, m.Release = g.Name, g.Release
		m.Addrs.Gossip, m.Addrs.Data = g.GossipAddr.String(), g.DataAddr
	}
}
