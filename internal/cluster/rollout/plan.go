package rollout

import (
	"cmp"
	"slices"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/cluster/placement"
)

// plan gathers the moves of one step.
type plan struct {
	t  *ownership.Table
	ro *ownership.Rollout

	moves         []ownership.Move
	canceledMoves []ownership.Move
	unheld        []segue.ShardID
	drained       bool // a drain is moving shards to the release that is being rolled back
}

// with returns the shards whose [standing] relative to release is want.
func (p *plan) with(release string, want standing) []segue.ShardID {
	var ids []segue.ShardID

	for i := range p.t.Shards {
		if standingOf(p.t, &p.t.Shards[i], release, p.ro.Since) == want {
			ids = append(ids, segue.ShardID(i))
		}
	}

	return ids
}

// cancelMoves cancels the assignments of shards and lifts their holds.
func (p *plan) cancelMoves(ids []segue.ShardID) {
	for _, id := range ids {
		p.canceledMoves = append(p.canceledMoves, ownership.Move{Shard: id})
		p.unhold(id)
	}
}

// assign assigns up to n of the shards to hosts, starting with those that a host already mirrors. It takes the
// rest from the most loaded owners first, so that the sources also stay balanced.
func (p *plan) assign(ids []segue.ShardID, n int, hosts []segue.NodeID) {
	load := placement.LoadOf(p.t)
	for _, m := range p.canceledMoves {
		load[placement.Holder(&p.t.Shards[m.Shard])]--
		load[p.t.Shards[m.Shard].Owner]++
	}

	ids, n = p.swap(ids, n, hosts, load)
	byHolder := map[segue.NodeID][]segue.ShardID{}

	var givers []segue.NodeID

	for _, id := range ids {
		holder := placement.Holder(&p.t.Shards[id])
		if byHolder[holder] == nil {
			givers = append(givers, holder)
		}

		byHolder[holder] = append(byHolder[holder], id)
	}

	for ; n > 0 && len(givers) > 0; n-- {
		from := slices.MaxFunc(givers, func(a, b segue.NodeID) int {
			return cmp.Or(cmp.Compare(load[a], load[b]), slices.Compare(b[:], a[:]))
		})

		id := byHolder[from][0]

		to, ok := load.Take(p.targets(id, hosts))
		if !ok {
			return
		}

		p.moves = append(p.moves, ownership.Move{Shard: id, To: to})
		p.unhold(id)

		load[from]--
		byHolder[from] = byHolder[from][1:]
		if len(byHolder[from]) == 0 {
			givers = slices.DeleteFunc(givers, func(id segue.NodeID) bool { return id == from })
		}
	}
}

// targets returns the nodes that may receive a shard on its way to hosts. In a bake, even the owner of an unmirrored shard
// becomes its mirror.
func (p *plan) targets(id segue.ShardID, hosts []segue.NodeID) []segue.NodeID {
	s := p.t.At(id)
	if p.ro.Bake > 0 && !p.ro.Back() {
		hosts = placement.Farthest(p.t, s.Owner, hosts)
	}

	return placement.Route(p.t, s, hosts)
}

// swap assigns up to n of the shards to their mirrors, which needs no state transfer. It returns the other shards
// and the remainder of n.
func (p *plan) swap(ids []segue.ShardID, n int, hosts []segue.NodeID, load placement.Load) ([]segue.ShardID, int) {
	var rest []segue.ShardID

	for _, id := range ids {
		s := &p.t.Shards[id]
		if n == 0 || s.Mirror.Session == 0 || !slices.Contains(hosts, s.Mirror.Node) {
			rest = append(rest, id)

			continue
		}

		load[placement.Holder(s)]--
		load[s.Mirror.Node]++
		n--

		p.moves = append(p.moves, ownership.Move{Shard: id, To: s.Mirror.Node})
		p.unhold(id)
	}

	return rest, n
}

func (p *plan) unhold(id segue.ShardID) {
	if p.t.Shards[id].Hold.Reason != "" {
		p.unheld = append(p.unheld, id)
	}
}

func (p *plan) commands() []ownership.Command {
	// Assign before lifting holds, so that no shard starts moving to an outdated target.
	cmds := append(placement.RolloutMoves(p.t, p.ro, p.canceledMoves), placement.RolloutMoves(p.t, p.ro, p.moves)...)
	if len(p.unheld) > 0 {
		cmds = append(cmds, ownership.Unhold{Shards: p.unheld})
	}

	return cmds
}
