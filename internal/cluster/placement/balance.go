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
			moves = append(moves, load.level(t, hosts, below(t, hosts, balanceBelow))...)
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
// shards and their protection allow. Only targets receive shards. It updates l with the moves.
//
// A host cannot give to its neighbour in a failure domain. A third host does, and then has room for the shards of the first.
func (l Load) level(t *ownership.Table, hosts, targets []segue.NodeID) (moves []ownership.Move) {
	of := movable(t, hosts)

	for made := -1; made < len(moves); {
		made = len(moves)

		for givers := hosts; len(givers) > 0; {
			from := slices.MaxFunc(givers, func(a, b segue.NodeID) int { return cmp.Compare(l[a], l[b]) })
			lower := slices.DeleteFunc(slices.Clone(targets), func(to segue.NodeID) bool { return l[from]-l[to] < 2 })
			far := Farthest(t, from, lower)

			i := slices.IndexFunc(of[from], func(id segue.ShardID) bool { return len(far) > 0 && protects(t, t.At(id), far[0]) })
			if i < 0 {
				givers = without(givers, from)

				continue
			}

			to, _ := l.Take(protecting(t, t.At(of[from][i]), lower))
			moves = append(moves, ownership.Move{Shard: of[from][i], To: to})
			of[from] = slices.Delete(of[from], i, i+1)
			l[from]--
		}
	}

	return moves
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
