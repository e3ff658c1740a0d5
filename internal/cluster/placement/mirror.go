package placement

import (
	"cmp"
	"maps"
	"slices"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/shard/rights"
)

// Mirrors returns the commands that assign a mirror to exactly the shards that need one. The callback reports
// whether a shard needs a mirror, and whether that is known. Moving shards are skipped.
//
// A mirror preferably is in another failure domain, then runs the owner's release, then has a low load. A mirror in sync is
// replaced if its node drains or is sick, or a better failure domain becomes available; outside a rollout it does not leave the
// owner's release for that. After a rollout and its [ExtendedTrial] it returns to the owner's release if that [protects] the
// shard, because a failover would change the release. The old mirror stays until the owner has synchronized the replacement,
// except that it ends at once if [replaceable] is false or [blocksRejoin] is true.
func Mirrors(t *ownership.Table, should func(segue.ShardID) (should, known bool)) []ownership.Command {
	t = distrustHolders(t)

	var (
		hosts = mirrorHosts(t)
		load  = mirrorLoadOf(t)
		moves []ownership.Move
		ends  = map[*ownership.Shard]bool{}
	)

	for i := range t.Shards {
		id, s := segue.ShardID(i), &t.Shards[i]

		wanted, known := should(id)
		wanted = wanted || (!s.AssignedMirror.IsZero() && bakeMirrorRelease(t, s) != "")

		if !known || !t.Live(s.Owner, s.OwnerInc) || s.Session.ID != 0 || Holder(s) != s.Owner {
			continue
		}

		if stopsWithoutHeir(t, s.Owner) {
			continue
		}

		var to segue.NodeID
		if wanted {
			to = mirrorOf(t, s, hosts, load)
			ends[s] = (to != s.Mirror.Node && !replaceable(t, s, hosts)) || blocksRejoin(t, s)
		}

		if to != s.AssignedMirror {
			moves = append(moves, ownership.Move{Shard: id, To: to})
			load.move(s, to)
		}
	}

	var cmds []ownership.Command
	if len(moves) > 0 {
		cmds = append(cmds, ownership.AssignMirror{Moves: moves})
	}

	return append(cmds, Unmirror(t, func(s *ownership.Shard) bool { return ends[s] })...)
}

// stopsWithoutHeir reports whether a node drains, and accepts none of the hosts that stay. Its mirrors then remain where they are, as
// at a stop of all nodes.
func stopsWithoutHeir(t *ownership.Table, node segue.NodeID) bool {
	return t.Members[node].Draining && t.Profiles[node].Heirs != ownership.AnyHeirs && OnlyHolders(t)
}

// distrustHolders returns a view of t in which the nodes that may not serve are unchecked, even if they were ready before.
func distrustHolders(t *ownership.Table) *ownership.Table {
	profiles := map[segue.NodeID]ownership.Profile{}
	maps.Copy(profiles, t.Profiles)

	for id := range rights.Holders(t) {
		p := profiles[id]
		p.Unchecked = true
		profiles[id] = p
	}

	return t.WithProfiles(profiles)
}

// mirrorHosts returns the nodes that can take a new mirror now.
func mirrorHosts(t *ownership.Table) []segue.NodeID {
	return withHeadroom(t, Eligible(t, Any))
}

// lastResortMirrors returns the nodes that accept a shard's only mirror even if they are low on memory.
func lastResortMirrors(t *ownership.Table, s *ownership.Shard) []segue.NodeID {
	const acceptsBelow = 90 // percent of the memory limit

	return Eligible(t, func(m *ownership.Member) bool {
		p := t.Profiles[m.Node]
		p.LowMemory = p.MemoryPercent >= acceptsBelow

		return m.Node != s.Owner && !m.Suspended && !p.Declines()
	})
}

// replaceable reports whether the owner of a shard will itself end the current mirror, after it has synchronized a
// new mirror on one of hosts.
func replaceable(t *ownership.Table, s *ownership.Shard, hosts []segue.NodeID) bool {
	return !s.AssignedMirror.IsZero() && t.Profiles[s.Owner].ReplacesMirrors &&
		slices.ContainsFunc(hosts, func(id segue.NodeID) bool { return id != s.Owner })
}

// mirrorOf returns the node that should mirror a shard. If there is no candidate, it returns the currently
// assigned mirror.
func mirrorOf(t *ownership.Table, s *ownership.Shard, hosts []segue.NodeID, load mirrorLoad) segue.NodeID {
	if sheddingMirror(t, s, hosts) {
		return s.AssignedMirror
	}

	active := inTransition(t)
	current, release := t.Members[s.Mirror.Node], t.Members[s.Owner].Release
	usable := hasUsableMirror(t, s)

	if former := bakeMirrorRelease(t, s); former != "" {
		release = former // a rollback, or a crash of the new release, needs the mirror on the old one
	} else if active && usable {
		release = current.Release
	}

	ofRelease := func(id segue.NodeID) bool { return t.Members[id].Release == release }

	shared := t.Overlap(s.Owner, current.Node)
	if usable && shared == ownership.Disjoint && ofRelease(current.Node) {
		return current.Node
	}

	others := mirrorCandidates(t, s, hosts)

	improves := func(id segue.NodeID) bool {
		if (!active || t.Overlap(s.Owner, id) == shared) && ofRelease(id) != ofRelease(current.Node) {
			return ofRelease(id) && protects(t, s, id)
		}

		return t.Overlap(s.Owner, id) < shared && t.Reported(s.Owner, current.Node, id) && !t.Profiles[id].Restricted()
	}

	if usable {
		others = slices.DeleteFunc(others, func(id segue.NodeID) bool { return !improves(id) })
		if len(others) == 0 {
			return current.Node
		}
	}

	others = Farthest(t, s.Owner, others)
	if !active {
		others = prefer(others, ofRelease)
	}

	if len(others) == 0 || slices.Contains(others, s.AssignedMirror) {
		return s.AssignedMirror
	}

	return load.least(s.Owner, prefer(others, ofRelease))
}

// mirrorCandidates returns the nodes that could mirror a shard, without those in doubt if others remain.
func mirrorCandidates(t *ownership.Table, s *ownership.Shard, hosts []segue.NodeID) []segue.NodeID {
	others := without(hosts, s.Owner)
	if len(others) == 0 && s.Mirror.Session == 0 {
		others = lastResortMirrors(t, s)
	}

	others = prefer(others, func(id segue.NodeID) bool { return !t.Profiles[id].Restricted() })

	// A node that was just dropped may be sick without knowing it yet, and would replace the copy that it keeps.
	if s.Mirror.Session == 0 {
		others = prefer(others, func(id segue.NodeID) bool { return id != t.Profiles[s.Owner].Avoids })
	}

	return others
}

// hasUsableMirror reports whether a shard has a mirror on a node that is neither leaving nor unwell.
func hasUsableMirror(t *ownership.Table, s *ownership.Shard) bool {
	m := t.Members[s.Mirror.Node]

	return s.Mirror.Session != 0 && receives(&m) && !m.Suspended && t.Profiles[m.Node].Sick == ""
}

// prefer narrows hosts, in place, to those that match, if any does.
func prefer(hosts []segue.NodeID, match func(segue.NodeID) bool) []segue.NodeID {
	if !slices.ContainsFunc(hosts, match) {
		return hosts
	}

	return slices.DeleteFunc(hosts, func(id segue.NodeID) bool { return !match(id) })
}

// without returns the hosts other than a node.
func without(hosts []segue.NodeID, node segue.NodeID) []segue.NodeID {
	return slices.DeleteFunc(slices.Clone(hosts), func(id segue.NodeID) bool { return id == node })
}

// blocksRejoin reports whether a shard's mirror prevents a quarantined process, which the mirror lacks, from
// rejoining the shard. It ignores a process that the owner's own release cannot encode, which would only be
// quarantined again, unless a retry has lifted its hold.
func blocksRejoin(t *ownership.Table, home *ownership.Shard) bool {
	for id, s := range t.All() {
		q := t.Isolated(id)
		if q != nil && &t.Shards[q.Home] == home && s.Owner == home.Owner && s.Session.ID == 0 && s.Lost == 0 && !q.Unread &&
			(q.Release != t.Members[home.Owner].Release || (s.Hold == ownership.Hold{} && s.Assigned.IsZero())) {
			return true
		}
	}

	return false
}

// Unmirror returns the commands that end the mirrors of some shards, one for each session that
// created any. Shards with an open session are skipped. While all hosts are stopping, every mirror stays.
func Unmirror(t *ownership.Table, which func(s *ownership.Shard) bool) []ownership.Command {
	if len(Eligible(t, Any)) == 0 {
		return nil
	}

	ends := map[segue.SessionID][]segue.ShardID{}

	for i := range t.Shards {
		s := &t.Shards[i]
		if s.Mirror.Session != 0 && s.Session.ID == 0 && t.Serves(s.Owner, s.OwnerInc) && which(s) {
			ends[s.Mirror.Session] = append(ends[s.Mirror.Session], segue.ShardID(i))
		}
	}

	var cmds []ownership.Command
	for _, id := range slices.SortedFunc(maps.Keys(ends), cmp.Compare[segue.SessionID]) {
		cmds = append(cmds, ownership.OutOfSync{Session: id, Shards: ends[id]})
	}

	return cmds
}
