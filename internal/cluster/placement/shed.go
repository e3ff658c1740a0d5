package placement

import (
	"slices"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
)

// These thresholds are percentages of a node's memory limit. The gaps between them keep shards from moving back and
// forth: a node that has shed shards does not become a target, and a target declines a shard before it would have to shed
// it.
const (
	shedFrom     = 70 // a node sheds from this usage on, if it also reports low memory
	shedToBelow  = 60
	balanceBelow = 50
)

// shedShare is the reciprocal of the share of its shards that a node sheds in one round.
const shedShare = 8

// Shed returns the commands that move some shards and mirrors from each settled host that is low on memory to settled
// hosts of its release that have room. It returns none during a rollout, or while earlier moves are in progress. The
// caller paces and numbers the rounds. Each round tries different shards, in case one fits on no host.
func Shed(t *ownership.Table, settled func(*ownership.Member) bool, round int) (cmds []ownership.Command) {
	if _, active := t.Active(); active {
		return nil
	}

	var moves, mirrors []ownership.Move

	load, hosts := LoadOf(t), Eligible(t, settled)

	for _, from := range hosts {
		if p := t.Profiles[from]; p.LowMemory && p.MemoryPercent >= shedFrom {
			targets := slices.DeleteFunc(below(t, hosts, shedToBelow), func(id segue.NodeID) bool {
				return t.Members[id].Release != t.Members[from].Release || t.Members[id].Suspended || t.Profiles[id].Unproven()
			})
			moves = append(moves, load.shed(t, from, targets, round)...)
			mirrors = append(mirrors, shedMirrors(t, from, targets, round)...)
		}
	}

	if len(mirrors) > 0 {
		cmds = append(cmds, ownership.AssignMirror{Moves: mirrors})
	}

	if len(moves) > 0 {
		cmds = append(cmds, keepBakeMirrors(t, moves)...)
		cmds = append(cmds, ownership.Assign{Moves: moves})
	}

	return cmds
}

// shedMirrors returns one round of replacements for the mirrors on a host. No shard gets a worse failure domain, and
// each keeps its mirror until the next is in sync.
func shedMirrors(t *ownership.Table, from segue.NodeID, targets []segue.NodeID, round int) []ownership.Move {
	var (
		load = Load{}
		all  []ownership.Move
	)

	for i := range t.Shards {
		s := &t.Shards[i]
		if s.Mirror.Node != from || Holder(s) != s.Owner || !replaceable(t, s, targets) {
			continue
		}

		if s.AssignedMirror != from {
			return nil
		}

		if to, ok := load.Take(protecting(t, s, without(targets, s.Owner))); ok {
			all = append(all, ownership.Move{Shard: segue.ShardID(i), To: to})
		}
	}

	return shareOf(all, round)
}

// shareOf returns the part of the candidates that one round sheds.
func shareOf[T segue.ShardID | ownership.Move](candidates []T, round int) []T {
	share := make([]T, (len(candidates)+shedShare-1)/shedShare)
	for i := range share {
		share[i] = candidates[(round*len(share)+i)%len(candidates)]
	}

	return share
}

// sheddingMirror reports whether [Shed] has chosen a replacement, among hosts, for the mirror of a shard.
func sheddingMirror(t *ownership.Table, s *ownership.Shard, hosts []segue.NodeID) bool {
	return t.Profiles[s.Mirror.Node].LowMemory && s.AssignedMirror != s.Owner && slices.Contains(hosts, s.AssignedMirror) &&
		t.Members[s.AssignedMirror].Release == t.Members[s.Mirror.Node].Release && protects(t, s, s.AssignedMirror)
}

// shed returns one round of moves away from a host.
func (l Load) shed(t *ownership.Table, from segue.NodeID, targets []segue.NodeID, round int) (moves []ownership.Move) {
	if slices.ContainsFunc(t.Shards, func(s ownership.Shard) bool { return s.Owner == from && Holder(&s) != from }) {
		return nil
	}

	for _, id := range shareOf(movable(t, []segue.NodeID{from})[from], round) {
		s := t.At(id)
		others := without(targets, s.Mirror.Node) // a move to the mirror only swaps the roles, and frees nothing

		next := protecting(t, s, others)
		if len(next) == 0 && slices.Contains(Route(t, s, others), s.Mirror.Node) {
			next = []segue.NodeID{s.Mirror.Node} // after the swap, shedMirrors can use the targets
		}

		if to, ok := l.Take(next); ok {
			moves = append(moves, ownership.Move{Shard: id, To: to})
		}
	}

	return moves
}

// below returns the hosts that accept state and use less than a percentage of their memory.
func below(t *ownership.Table, hosts []segue.NodeID, percent int) []segue.NodeID {
	return slices.DeleteFunc(withHeadroom(t, hosts), func(id segue.NodeID) bool { return t.Profiles[id].MemoryPercent >= percent })
}
