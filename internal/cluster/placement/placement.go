package placement

import (
	"cmp"
	"maps"
	"math"
	"slices"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/shard/rights"
)

// Load is the number of shards that each node will have once all assignments are carried out.
type Load map[segue.NodeID]int

// LoadOf counts the shards of t by intended owner.
func LoadOf(t *ownership.Table) Load {
	load := Load{}

	for i := range t.Shards {
		if holder := Holder(&t.Shards[i]); !holder.IsZero() {
			load[holder]++
		}
	}

	return load
}

// Holder returns a shard's intended owner: its assignee, or its current owner if it is
// unassigned or held. It is zero for an unowned shard.
func Holder(s *ownership.Shard) segue.NodeID {
	if !s.Assigned.IsZero() && s.Hold.Reason == "" {
		return s.Assigned
	}

	return s.Owner
}

// Hosts returns the cluster's preferred targets that satisfy accept, sorted by node ID. Preferred are nodes that
// have memory headroom and whose release can read the cluster's state. Without any, the targets are nodes that are
// still checking their release, then incompatible nodes, which can park state, then nodes that are low on
// memory, and finally nodes that would only hold the state, because their release is not approved.
func Hosts(t *ownership.Table, accept func(*ownership.Member) bool) []segue.NodeID {
	best, holders := math.MaxInt, rights.Holders(t)

	for id, m := range t.Members {
		if receives(&m) && !m.Suspended {
			best = min(best, penalty(t.Profiles[id], holders[id]))
		}
	}

	return Eligible(t, func(m *ownership.Member) bool {
		return accept(m) && penalty(t.Profiles[m.Node], holders[m.Node]) <= best
	})
}

// penalty ranks a node as a target; lower is better.
func penalty(p ownership.Profile, holder bool) int {
	const unchecked, incompatible, lowMemory, holds = 1, 2, 3, 6

	n := 0

	switch {
	case holder:
		n = holds
	case p.Incompatible != "":
		n = incompatible
	case p.Unchecked:
		n = unchecked
	}

	if p.Declines() {
		n += lowMemory
	}

	return n
}

func receives(m *ownership.Member) bool { return m.Hosting && !m.Fenced && !m.Draining }

// Eligible returns the members that may receive shards and satisfy accept, regardless of their profiles, sorted by
// node ID. It includes suspended members only if there are no others.
func Eligible(t *ownership.Table, accept func(*ownership.Member) bool) []segue.NodeID {
	var hosts []segue.NodeID

	for id, m := range t.Members {
		if receives(&m) && accept(&m) {
			hosts = append(hosts, id)
		}
	}

	slices.SortFunc(hosts, compare)

	suspended := func(id segue.NodeID) bool { return t.Members[id].Suspended }
	if active := slices.DeleteFunc(slices.Clone(hosts), suspended); len(active) > 0 {
		return active
	}

	return hosts
}

// Any accepts every member.
func Any(*ownership.Member) bool { return true }

// OfRelease accepts the members of a release.
func OfRelease(release string) func(*ownership.Member) bool {
	return func(m *ownership.Member) bool { return m.Release == release }
}

// Take returns the least loaded of hosts, the first in case of a tie, and increments its load. It reports false if
// hosts is empty.
func (l Load) Take(hosts []segue.NodeID) (segue.NodeID, bool) {
	if len(hosts) == 0 {
		return segue.NodeID{}, false
	}

	best := slices.MinFunc(hosts, func(a, b segue.NodeID) int { return cmp.Compare(l[a], l[b]) })
	l[best]++

	return best, true
}

// Place returns the commands that give never-owned shards to hosts.
func Place(t *ownership.Table, hosts []segue.NodeID) []ownership.Command {
	load := LoadOf(t)
	shards := map[segue.NodeID][]segue.ShardID{}

	for i := range t.Shards {
		if !t.Shards[i].Owner.IsZero() {
			continue
		}

		if to, ok := load.Take(hosts); ok {
			shards[to] = append(shards[to], segue.ShardID(i))
		}
	}

	var cmds []ownership.Command

	for _, to := range slices.SortedFunc(maps.Keys(shards), compare) {
		cmds = append(cmds, ownership.Place{Shards: shards[to], Node: to, Inc: t.Members[to].Inc})
	}

	return cmds
}

func compare(a, b segue.NodeID) int { return slices.Compare(a[:], b[:]) }
