package placement

import (
	"slices"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
)

// Redirect returns the commands that turn shards away from targets that are suspended or decline more state, for lack of
// memory or of a working store. A load-balancing move is canceled. A move of the active rollout goes to another node of the
// target's release, and waits if there is none. [Drain] redirects its own moves.
func Redirect(t *ownership.Table) []ownership.Command {
	var cancelled, redirected []ownership.Move

	ro, active := t.Active()
	load := LoadOf(t)

	for i := range t.Shards {
		id, s := segue.ShardID(i), &t.Shards[i]

		switch {
		case s.Assigned.IsZero() || accepts(t, s.Assigned) || s.Hold.Reason != "":
		case s.Mirror.Node == s.Assigned: // the target already holds the state
		case s.Cause == ownership.CauseNone:
			cancelled = append(cancelled, ownership.Move{Shard: id})
		case active && s.Cause == ownership.CauseRollout && s.Rollout == ro.Revision:
			if to, ok := load.Take(withHeadroom(t, Eligible(t, OfRelease(t.Members[s.Assigned].Release)))); ok {
				redirected = append(redirected, ownership.Move{Shard: id, To: to})
			}
		}
	}

	var cmds []ownership.Command
	if len(cancelled) > 0 {
		cmds = append(cmds, ownership.Assign{Moves: cancelled})
	}

	if len(redirected) > 0 {
		cmds = append(cmds, ownership.Assign{Moves: redirected, Cause: ownership.CauseRollout, Rollout: ro.Revision})
	}

	return cmds
}

// withHeadroom returns the hosts that are not suspended, and do not decline state.
func withHeadroom(t *ownership.Table, hosts []segue.NodeID) []segue.NodeID {
	return slices.DeleteFunc(slices.Clone(hosts), func(id segue.NodeID) bool { return !accepts(t, id) })
}

func accepts(t *ownership.Table, id segue.NodeID) bool {
	return !t.Members[id].Suspended && !t.Profiles[id].Declines()
}
