package placement

import (
	"slices"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/shard/rights"
)

// Home returns the commands that send the state of nodes that may not serve it to nodes that may. The records move as they are,
// so no rollout is needed. A release on trial gets them only if no other has a host.
func Home(t *ownership.Table) []ownership.Command {
	holders := rights.Holders(t)
	if len(holders) == 0 {
		return nil
	}

	var (
		record, load = rights.Read(t), LoadOf(t)
		hosts        []segue.NodeID
		moves        []ownership.Move
		free         []segue.ShardID
	)

	for id, s := range t.All() {
		if !holders[s.Owner] || !t.Serves(s.Owner, s.OwnerInc) || s.Session.ID != 0 {
			continue
		}

		owner := t.Members[s.Owner]
		if own := record.Of(&owner); own.Runs || rights.IsLeftover(&owner, &own.Verdict, s) {
			continue
		}

		if hosts == nil {
			hosts = homes(t, record)
		}

		route := routeHome(t, s, hosts)
		if s.Cause == ownership.CauseStop && slices.Contains(slices.Concat(hosts, route), s.Assigned) {
			continue
		}

		if to, ok := load.Take(route); ok {
			moves = append(moves, ownership.Move{Shard: id, To: to})

			if s.Hold.Reason != "" && t.Isolated(id) == nil { // a quarantined process keeps its hold, which records the reason
				free = append(free, id)
			}
		}
	}

	return append(withdrawMirrors(t, moves), reassign(moves, ownership.CauseStop, free)...)
}

// routeHome returns the best next owners of a parked shard: some of hosts, or its mirror as a stopover if the move would otherwise weaken
// its protection. [Route] would offer no node that may not serve. A move of parked state ends the mirror, so the assigned one counts.
func routeHome(t *ownership.Table, s *ownership.Shard, hosts []segue.NodeID) []segue.NodeID {
	direct, mirror := Apart(t, s, hosts), t.Members[s.AssignedMirror]
	if len(direct) == 0 || protects(t, s, direct[0]) || s.Hold.Reason != "" {
		return direct
	}

	usable := t.Serves(mirror.Node, mirror.Inc) && !mirror.Draining && mirror.Release == t.Members[s.Owner].Release
	if usable && separates(t, mirror.Node, s.Owner, direct[0]) {
		return []segue.NodeID{mirror.Node}
	}

	return direct
}

// homes returns the hosts of the best standing that may serve, if they have room. It is never nil.
func homes(t *ownership.Table, record *rights.Record) []segue.NodeID {
	hosts := bestStanding(t, record, Eligible(t, func(m *ownership.Member) bool {
		return record.Of(m).Heir != ownership.AnyHeirs && !m.Suspended
	}))

	return slices.DeleteFunc(append([]segue.NodeID{}, hosts...), func(id segue.NodeID) bool {
		m := t.Members[id]
		p, reported := t.Profiles[id]

		// An approved node of Segue 0.6.0 stays unchecked for as long as another release owns the shards.
		checking := p.Unchecked && record.Of(&m).Ready && (rights.Automatic(t, &m) || record.Approved() != m.Release)

		return !reported || p.Declines() || p.Incompatible != "" || checking
	})
}

// bestStanding narrows hosts to those of the best standing.
func bestStanding(t *ownership.Table, record *rights.Record, hosts []segue.NodeID) (best []segue.NodeID) {
	least := 0

	for _, id := range hosts {
		m := t.Members[id]

		switch rank := rights.Rank(record.Of(&m).Standing); {
		case len(best) == 0 || rank < least:
			best, least = []segue.NodeID{id}, rank
		case rank == least:
			best = append(best, id)
		}
	}

	return best
}

// OnlyHolders reports whether every host that stays, if there is any, would only hold state.
func OnlyHolders(t *ownership.Table) bool {
	holders := rights.Holders(t)

	return len(Eligible(t, func(m *ownership.Member) bool { return !holders[m.Node] })) == 0
}

// heirsOf returns a view of t whose only hosts are those that a draining node accepts. Once it accepts any, it prefers a holder to
// nodes that decline its state.
func heirsOf(t *ownership.Table, node segue.NodeID) *ownership.Table {
	record, choice := rights.Read(t), t.Profiles[node].Heirs
	if _, reported := t.Profiles[node]; !reported && rights.Automatic(t, new(t.Members[node])) { // a new leader has yet to hear it
		choice = ownership.ServingHeirs
	}

	spare := choice == ownership.AnyHeirs && len(withHeadroom(t, Hosts(t, Any))) == 0 && len(withHeadroom(t, Eligible(t, Any))) > 0

	view := *t
	view.Members = make(map[segue.NodeID]ownership.Member, len(t.Members))

	for id, m := range t.Members {
		excluded := record.Of(&m).Heir < choice && m.Release != t.Members[node].Release
		m.Hosting = m.Hosting && (id == node || (!excluded && (!spare || !t.Profiles[id].Declines())))
		view.Members[id] = m
	}

	return &view
}
