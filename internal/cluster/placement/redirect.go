package placement

import (
	"cmp"
	"slices"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
)

// Redirect returns the commands that turn shards away from targets that are suspended or decline more state, for lack of
// memory or of a working store, and from those that would weaken their protection. A load-balancing move is canceled. A move
// of the active rollout takes another route to the target's release, and waits if there is none. [Drain] redirects its own moves.
func Redirect(t *ownership.Table) []ownership.Command {
	var cancelled, redirected []ownership.Move

	ro, active := t.Active()
	load := LoadOf(t)

	for i := range t.Shards {
		id, s := segue.ShardID(i), &t.Shards[i]

		switch declined := !accepts(t, s.Assigned); {
		case s.Assigned.IsZero() || s.Hold.Reason != "" || (!declined && !misdirected(t, s)):
		case s.Mirror.Node == s.Assigned: // the target already holds the state
		case s.Cause == ownership.CauseNone, StopsOver(s) && (declined || !active):
			cancelled = append(cancelled, ownership.Move{Shard: id})
		case StopsOver(s), active && s.Cause == ownership.CauseRollout && s.Rollout == ro.Revision:
			release := t.Members[s.Assigned].Release
			if StopsOver(s) {
				release = direction(ro)
			}

			hosts := withHeadroom(t, Eligible(t, OfRelease(release)))
			if len(hosts) > 0 && (declined || improvable(t, s, hosts)) {
				to, _ := load.Take(Route(t, s, hosts))
				redirected = append(redirected, ownership.Move{Shard: id, To: to})
			}
		}
	}

	return slices.Concat(
		withdrawMirrors(t, pendingMoves(t)), reassign(cancelled, ownership.CauseNone, outdatedHolds(t)), RolloutMoves(t, ro, redirected),
	)
}

// outdatedHolds returns the shards whose load-balancing move was refused by an earlier run of its target. No drain or rollout would
// lift those holds.
func outdatedHolds(t *ownership.Table) (shards []segue.ShardID) {
	for i := range t.Shards {
		if s := &t.Shards[i]; s.Cause == ownership.CauseNone && s.Hold.Reason != "" && uint64(t.Members[s.Assigned].Inc) > s.Hold.Index {
			shards = append(shards, segue.ShardID(i))
		}
	}

	return shards
}

// pendingMoves returns the moves whose owner has no mirror left to replace. An owner that has one also withdraws the assigned mirror.
func pendingMoves(t *ownership.Table) (moves []ownership.Move) {
	for id, s := range t.All() {
		if to := Holder(s); to != s.Owner && cmp.Or(s.Mirror.Node, to) == to {
			moves = append(moves, ownership.Move{Shard: id, To: to})
		}
	}

	return moves
}

// withdrawMirrors returns the command that replaces each assigned mirror that would outlast a move and is too close to its target.
// The new owner could otherwise pair with it before [Mirrors] runs.
func withdrawMirrors(t *ownership.Table, planned []ownership.Move) []ownership.Command {
	moves := slices.DeleteFunc(slices.Clone(planned), func(m ownership.Move) bool {
		s := t.At(m.Shard)

		return m.To == s.AssignedMirror || !receives(new(t.Members[m.To])) || t.Overlap(m.To, s.AssignedMirror) <= t.Overlap(m.To, s.Owner)
	})
	if len(moves) == 0 {
		return nil
	}

	return []ownership.Command{ownership.AssignMirror{Moves: moves}}
}

// RolloutMoves returns the commands that make moves for a rollout. A move to a stopover names no revision, so that the
// rollout's ledger does not count it.
func RolloutMoves(t *ownership.Table, ro *ownership.Rollout, moves []ownership.Move) []ownership.Command {
	var direct, stopovers []ownership.Move

	for _, move := range moves {
		if t.Members[move.To].Release == t.Members[t.At(move.Shard).Owner].Release {
			stopovers = append(stopovers, move)
		} else {
			direct = append(direct, move)
		}
	}

	cmds := reassign(stopovers, ownership.CauseRollout, nil)
	if len(direct) > 0 {
		cmds = append(cmds, ownership.Assign{Moves: direct, Cause: ownership.CauseRollout, Rollout: ro.Revision})
	}

	return cmds
}

// StopsOver reports whether a rollout is moving a shard to a stopover; see [Route].
func StopsOver(s *ownership.Shard) bool { return s.Cause == ownership.CauseRollout && s.Rollout == 0 }

// withHeadroom returns the hosts that are not suspended, and do not decline state.
func withHeadroom(t *ownership.Table, hosts []segue.NodeID) []segue.NodeID {
	return slices.DeleteFunc(slices.Clone(hosts), func(id segue.NodeID) bool { return !accepts(t, id) })
}

func accepts(t *ownership.Table, id segue.NodeID) bool {
	return !t.Members[id].Suspended && !t.Profiles[id].Declines()
}
