package placement

import (
	"slices"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
)

// HandOn returns the commands by which a stopping node parks the shards and quarantined processes that [Drain]
// failed to move. The target serves the processes that it can read and stores the others as opaque records. The
// number of Raft entries for a shard does not grow with the number of its parked processes.
func HandOn(t *ownership.Table, node segue.NodeID) []ownership.Command {
	peers := Hosts(t, OfRelease(t.Members[node].Release))

	return park(t, node, func(id segue.ShardID, s *ownership.Shard) bool {
		// If the node has peers of its own release, park a shard only after Drain has tried one of them.
		return len(peers) == 0 || slices.Contains(peers, s.Assigned) || isParked(t, id)
	})
}

// passParked moves the quarantined processes that a draining node cannot read itself.
func passParked(t *ownership.Table, node segue.NodeID) []ownership.Command {
	return park(t, node, func(id segue.ShardID, s *ownership.Shard) bool {
		if !isParked(t, id) {
			return false
		}

		// Select the process if a drain has already assigned it, or if its home shard is headed for the release
		// that rejected it. Otherwise [Reunite] sends it to the home shard's owner, whose release may be able to
		// read it.
		q := t.Isolated(id)

		return s.Cause == ownership.CauseDrain || t.Members[Holder(&t.Shards[q.Home])].Release == q.Release
	})
}

func isParked(t *ownership.Table, id segue.ShardID) bool {
	q := t.Isolated(id)

	return q != nil && q.Unread
}

// park assigns the selected held shards of a node with [ownership.CauseStop].
func park(t *ownership.Table, node segue.NodeID, selected func(segue.ShardID, *ownership.Shard) bool) []ownership.Command {
	hosts := Hosts(t, OfRelease(t.Members[node].Release))
	if len(hosts) == 0 {
		hosts = Hosts(t, Any)
	}

	var (
		moves []ownership.Move
		free  []segue.ShardID
		load  = LoadOf(t)
	)

	for id, s := range t.All() {
		if s.Owner != node || !t.Live(node, s.OwnerInc) || s.Hold.Reason == "" || s.Session.ID != 0 || !selected(id, s) {
			continue
		}

		to, ok := load.Take(Apart(t, s, parkingHosts(t, id, hosts)))
		if !ok {
			continue
		}

		if s.Assigned != to || s.Cause != ownership.CauseStop {
			moves = append(moves, ownership.Move{Shard: id, To: to})
		}

		if t.Isolated(id) == nil { // a quarantined process keeps its hold, which records why it was quarantined
			free = append(free, id)
		}
	}

	return reassign(moves, ownership.CauseStop, free)
}

// parkingHosts narrows hosts to those that should park a held shard.
func parkingHosts(t *ownership.Table, id segue.ShardID, hosts []segue.NodeID) []segue.NodeID {
	s, q := t.At(id), t.Isolated(id)
	preferred := s.Assigned

	switch parking := s.Cause == ownership.CauseStop; {
	case q != nil && !parking:
		preferred = t.Shards[q.Home].Owner
	case q == nil && parking:
		// The shard was held again while being parked, so its target refused even opaque records. Prefer another release.
		refused := func(host segue.NodeID) bool { return t.Members[host].Release == t.Members[s.Assigned].Release }
		if others := slices.DeleteFunc(slices.Clone(hosts), refused); len(others) > 0 {
			return others
		}
	}

	if slices.Contains(hosts, preferred) {
		return []segue.NodeID{preferred}
	}

	return hosts
}

// reassign returns the commands that make moves and then lift holds.
func reassign(moves []ownership.Move, cause ownership.Cause, free []segue.ShardID) []ownership.Command {
	var cmds []ownership.Command
	if len(moves) > 0 {
		cmds = append(cmds, ownership.Assign{Moves: moves, Cause: cause})
	}

	if len(free) > 0 {
		cmds = append(cmds, ownership.Unhold{Shards: free})
	}

	return cmds
}
