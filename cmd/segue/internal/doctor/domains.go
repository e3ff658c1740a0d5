package doctor

import (
	"maps"
	"slices"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/text/phrase"
)

func locationOf(m *admin.Member) ownership.Location {
	return ownership.Location{Zone: m.Zone, Machine: m.Machine, Host: m.Host}
}

// domainText names m's zone if overlap is SameZone, and otherwise m's machine.
func domainText(m *admin.Member, overlap ownership.Overlap) string {
	switch {
	case overlap == ownership.SameZone:
		return "zone " + m.Zone
	case m.Machine != "":
		return "machine " + m.Machine
	}

	return "the machine with boot ID " + m.Host
}

// colocatedMirrors finds failure domains that hold both copies of a shard.
func colocatedMirrors(s *Survey) []Finding {
	members := map[string]*admin.Member{}

	for i := range s.members {
		if m := &s.members[i]; m.Status != admin.StatusFenced {
			members[m.Node] = m
		}
	}

	shared, unknown := map[string]uint64{}, uint64(0)

	for i := range s.owners {
		owner, mirror := members[s.owners[i].Owner], members[s.owners[i].Mirror]
		if owner == nil || mirror == nil {
			continue
		}

		switch a, b := locationOf(owner), locationOf(mirror); {
		case a == ownership.Location{}, b == ownership.Location{}:
			unknown++
		case a.Overlap(b) != ownership.Disjoint:
			shared[domainText(owner, a.Overlap(b))]++
		}
	}

	var list []Finding

	for _, domain := range slices.Sorted(maps.Keys(shared)) {
		list = append(list, findingf(risky, "start a node of the owner's release in another failure domain",
			"%s holds both the owner and the mirror of %s: if it fails, their state is lost",
			domain, phrase.Plural(shared[domain], "shard", "shards"))...)
	}

	if unknown > 0 {
		list = append(list, findingf(risky, "start every node with --machine or --zone",
			"the owner and the mirror of %s may share a machine: their location is unknown", phrase.Plural(unknown, "shard", "shards"))...)
	}

	return list
}

// colocatedVoters warns about a machine, or else a zone, that holds several voters and whose failure would leave
// no quorum.
func colocatedVoters(s *Survey) []Finding {
	voters := s.voters()

	for _, level := range [...]ownership.Overlap{ownership.SameMachine, ownership.SameZone} {
		for i := range voters {
			inside := 0

			for j := range voters {
				if locationOf(&voters[i]).Overlap(locationOf(&voters[j])) >= level {
					inside++
				}
			}

			if inside > 1 && 2*inside >= len(voters) {
				return findingf(risky, "run nodes in at least three failure domains; votes move there automatically",
					"%s holds %d of %d voters: if it fails, the cluster has no quorum", domainText(&voters[i], level), inside, len(voters))
			}
		}
	}

	return nil
}
