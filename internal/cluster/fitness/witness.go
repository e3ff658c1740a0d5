package fitness

import (
	"cmp"
	"slices"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
)

const maxWitnesses = 3

// Counts reports whether a witness can tell which of an accuser and its suspect is at fault. One that shares more with the accuser
// than the suspect does would suffer from the accuser's fault, and blame the suspect for it.
func Counts(t *ownership.Table, accuser, witness, suspect segue.NodeID) bool {
	return t.Overlap(accuser, witness) <= t.Overlap(accuser, suspect)
}

// Witnesses returns the members to ask about a suspect. There are none about one that has lost its lease.
func (j *Judge) Witnesses(t *ownership.Table, suspect segue.NodeID, inc segue.Incarnation) []ownership.Member {
	candidates := slices.DeleteFunc(others(t, j.self), func(m ownership.Member) bool {
		return m.Node == suspect || m.Suspended || !Counts(t, j.self, m.Node, suspect) || !t.Serves(suspect, inc)
	})

	return scatter(t, candidates, j.self, suspect)
}

// A Panel lists the members that a node asks when it examines itself.
type Panel struct {
	// Witnesses are as independent of each other as of the node, and each is asked about the next.
	Witnesses []ownership.Member
	// Mates are the other nodes of its machine.
	Mates []ownership.Member
	// Hosts are asked only about their stores, if all witnesses are keepers.
	Hosts []ownership.Member
}

// Panel returns the members for an examination. It is empty unless there are two others, because one cannot show who is slow.
func (j *Judge) Panel(t *ownership.Table) (p Panel) {
	members, together := others(t, j.self), sharing(t, j.self)
	suspended := func(m ownership.Member) bool { return m.Suspended }

	if len(slices.DeleteFunc(slices.Clone(members), suspended)) < 2 {
		return p
	}

	p.Mates = slices.DeleteFunc(slices.Clone(members), func(m ownership.Member) bool { return !together(j.self, m.Node) })
	seated, closest := []segue.NodeID{j.self}, ownership.Disjoint

	// A suspended member keeps its seat. Otherwise two nodes of one slow zone would take this one for the slow one.
	for i, m := range scatter(t, members, j.self) {
		overlap := ownership.Disjoint
		for _, id := range seated {
			overlap = max(overlap, t.Overlap(id, m.Node))
		}

		if slices.ContainsFunc(seated, func(id segue.NodeID) bool { return together(id, m.Node) }) || (i > 1 && overlap > closest) {
			continue
		}

		seated, closest = append(seated, m.Node), max(closest, overlap)
		p.Witnesses = append(p.Witnesses, m)
	}

	p.Witnesses = slices.DeleteFunc(p.Witnesses, suspended)
	if !slices.ContainsFunc(p.Witnesses, func(m ownership.Member) bool { return m.Hosting }) {
		p.Hosts = scatter(t, slices.DeleteFunc(members, func(m ownership.Member) bool { return !m.Hosting || m.Suspended }), j.self)
	}

	return p
}

// others returns the members besides a node that are not fenced.
func others(t *ownership.Table, node segue.NodeID) (members []ownership.Member) {
	for id, m := range t.Members {
		if id != node && !m.Fenced {
			members = append(members, m)
		}
	}

	return members
}

// scatter returns up to maxWitnesses candidates, each of which shares the least with some nodes and with those before it. Of equal
// ones, it prefers those that serve and stay.
func scatter(t *ownership.Table, candidates []ownership.Member, from ...segue.NodeID) (chosen []ownership.Member) {
	rank := map[bool]int{true: 1}
	crowding := func(m ownership.Member) (sum int) {
		for _, id := range from {
			weight := int(t.Overlap(id, m.Node))
			sum += weight * weight * weight // a shared machine outweighs all shared zones
		}

		return sum
	}

	for candidates = slices.Clone(candidates); len(candidates) > 0 && len(chosen) < maxWitnesses; {
		best := slices.MinFunc(candidates, func(a, b ownership.Member) int {
			return cmp.Or(crowding(a)-crowding(b), rank[a.Suspended]-rank[b.Suspended], rank[a.Draining]-rank[b.Draining])
		})

		chosen, from = append(chosen, best), append(from, best.Node)
		candidates = slices.DeleteFunc(candidates, func(m ownership.Member) bool { return m.Node == best.Node })
	}

	return chosen
}

// sharing returns a function that reports whether two nodes have one vote between them, because they share a machine. If all members
// share that of a node, each has its own.
func sharing(t *ownership.Table, node segue.NodeID) func(a, b segue.NodeID) bool {
	spread := false
	for id, m := range t.Members {
		spread = spread || (id != node && !m.Fenced && t.Overlap(node, id) != ownership.SameMachine)
	}

	return func(a, b segue.NodeID) bool { return a == b || (spread && t.Overlap(a, b) == ownership.SameMachine) }
}

// Machines returns one of some nodes for each machine, except for that of the node from.
func Machines(t *ownership.Table, from segue.NodeID, nodes []segue.NodeID) []segue.NodeID {
	together, counted := sharing(t, from), []segue.NodeID{from}

	for _, id := range nodes {
		if !slices.ContainsFunc(counted, func(other segue.NodeID) bool { return together(id, other) }) {
			counted = append(counted, id)
		}
	}

	return counted[1:]
}
