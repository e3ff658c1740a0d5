package placement

import (
	"cmp"
	"slices"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
)

// Balance returns the commands that even out each release's shards among its hosts. Only hosts for which settled
// reports true, meaning that they have been up long enough, take part. It returns no commands during a rollout,
// which makes its own assignments, during its [ExtendedTrial], whose mirrors a move would end, or while the
// imbalance is too small to justify a move. Shards that cannot move now are skipped.
func Balance(t *ownership.Table, settled func(*ownership.Member) bool) []ownership.Command {
	if inTransition(t) {
		return nil
	}

	var (
		moves []ownership.Move
		load  = LoadOf(t)
	)

	for _, release := range Releases(t) {
		hosts := Eligible(t, func(m *ownership.Member) bool { return m.Release == release && settled(m) })
		if load.uneven(hosts) {
			moves = append(moves, load.level(hosts, below(t, hosts, balanceBelow), movable(t, hosts))...)
		}
	}

	if len(moves) == 0 {
		return nil
	}

	return []ownership.Command{ownership.Assign{Moves: moves}}
}

// uneven reports whether the loads of hosts differ by more than two shards plus a tenth of their mean.
func (l Load) uneven(hosts []segue.NodeID) bool {
	if len(hosts) < 2 {
		return false
	}

	least := l[hosts[0]]
	most := 0
	sum := 0
	for _, id := range hosts {
		least = min(least, l[id])
		most = max(most, l[id])
		sum = sum + l[id]
	}

	return most-least > 2+sum/len(hosts)/10
}

// level returns moves that bring the loads of hosts to within one shard of each other, or as close as the movable
// shards allow. Only targets receive shards. It updates l with the moves.
func (l Load) level(hosts, targets []segue.NodeID, of map[segue.NodeID][]segue.ShardID) []ownership.Move {
	var (
		moves []ownership.Move
		order = func(a, b segue.NodeID) int { return cmp.Compare(l[a], l[b]) }
		full  = slices.Clone(hosts) // hosts that still have a movable shard
	)

	for {
		full = slices.DeleteFunc(full, func(id segue.NodeID) bool { return len(of[id]) == 0 })
		if len(full) == 0 || len(targets) == 0 {
			return moves
		}

		from, to := slices.MaxFunc(full, order), slices.MinFunc(targets, order)
		if l[from]-l[to] < 2 {
			return moves
		}

		moves = append(moves, ownership.Move{Shard: of[from][0], To: to})
		of[from] = of[from][1:]
		l[from]--
		l[to]++
	}
}

// movable returns, for each serving host, its shards that have no assignment, session or hold.
func movable(t *ownership.Table, hosts []segue.NodeID) map[segue.NodeID][]segue.ShardID {
	of := map[segue.NodeID][]segue.ShardID{}

	for i := range t.Shards {
		s := &t.Shards[i]
		idle := s.Assigned.IsZero() && s.Session.ID == 0 && s.Hold.Reason == ""

		if idle && slices.Contains(hosts, s.Owner) && t.Serves(s.Owner, s.OwnerInc) {
			of[s.Owner] = append(of[s.Owner], segue.ShardID(i))
		}
	}

	return of
}
