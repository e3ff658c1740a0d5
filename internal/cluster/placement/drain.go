package placement

import (
	"slices"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/shard/rights"
)

// Drain returns the commands that a draining node still needs, or none if it is not draining.
//
// The node's shards go to the release that [Heading] returns, which may be its own. During a forward rollout they
// go to a peer of the same release, so that the new release gets no more than the stage's share, and to the new
// release only if no peer is left. A shard that [Route] sends to a stopover stays there. Moves to eligible nodes are changed
// only to protect the shard. The node's profile can exclude releases that are not approved; see [ownership.Heirs].
//
// A held shard has failed to move to another release. It is tried once with a peer of the same release, which
// needs no conversion, and otherwise stays. Parked processes move without being decoded. Moves to the draining
// node are canceled, and a rollout chooses new targets for them. Mirrors on the draining node end immediately only
// if their owners cannot synchronize a replacement first.
func Drain(t *ownership.Table, node segue.NodeID) []ownership.Command {
	m := t.Members[node]
	if !m.Draining || m.Fenced {
		return nil
	}

	heirs := heirsOf(t, node)
	d := drain{
		t: t, heirs: heirs, load: LoadOf(t), holders: rights.Holders(t),
		any: Hosts(heirs, Any), peers: Hosts(heirs, OfRelease(m.Release)), fallbackHosts: fallbackHosts(heirs, m.Release),
	}

	for id, s := range t.All() {
		switch {
		case s.Owner == node && s.OwnerInc != m.Inc:
			// The shard belongs to a previous incarnation, so this one cannot hand it off.
		case s.Owner == node && s.Hold.Reason != "":
			d.held(id, s)
		case s.Owner == node && !slices.Contains(d.any, s.Assigned):
			d.move(id, d.fallbackHosts)
		case s.Owner == node && misdirected(t, s):
			// Keep the target's release, because the shard may have failed to move to another.
			if hosts := Hosts(heirs, OfRelease(t.Members[s.Assigned].Release)); improvable(heirs, s, hosts) {
				d.move(id, hosts)
			}
		case s.Owner != node && s.Assigned == node && (!t.Members[s.Owner].Draining || len(d.any) == 0):
			// Cancel the move to this node. A draining owner redirects it instead, if there is another host.
			d.back = append(d.back, ownership.Move{Shard: id})
		}
	}

	cmds := append(d.commands(), passParked(t, node)...)
	spare := mirrorHosts(t)

	return append(cmds, Unmirror(heirs, func(s *ownership.Shard) bool { return s.Mirror.Node == node && !replaceable(t, s, spare) })...)
}

// drain gathers the moves off one node.
type drain struct {
	t, heirs                  *ownership.Table
	load                      Load
	any, peers, fallbackHosts []segue.NodeID
	holders                   map[segue.NodeID]bool

	// own are moves in the active rollout's direction, which its ledger counts; unread go to holders, which do not
	// convert them; other are the remaining moves; and back are cancellations of moves to the node.
	own, unread, other, back []ownership.Move
	free                     []segue.ShardID
}

func (d *drain) move(id segue.ShardID, hosts []segue.NodeID) {
	s := d.t.At(id)
	if s.Mirror.Session != 0 && slices.Contains(hosts, s.Mirror.Node) {
		hosts = []segue.NodeID{s.Mirror.Node} // the mirror already has the state
	} else {
		hosts = Route(d.heirs, s, hosts)
	}

	to, ok := d.load.Take(hosts)
	if !ok {
		return
	}

	move := ownership.Move{Shard: id, To: to}
	release := d.t.Members[to].Release

	switch ro, active := d.t.Active(); {
	case d.holders[to] && release != d.t.Members[s.Owner].Release:
		d.unread = append(d.unread, move)
	case active && release == direction(ro) && release != d.t.Members[s.Owner].Release:
		d.own = append(d.own, move)
	default:
		d.other = append(d.other, move)
	}
}

// held moves a shard to a peer, unless that was tried before.
func (d *drain) held(id segue.ShardID, s *ownership.Shard) {
	if isParked(d.t, id) {
		return // passParked moves parked processes
	}

	if len(d.peers) > 0 && !slices.Contains(d.peers, s.Assigned) {
		d.move(id, d.peers)
		d.free = append(d.free, id)
	}
}

func (d *drain) commands() []ownership.Command {
	cmds := keepBakeMirrors(d.t, d.other)

	if ro, ok := d.t.Active(); ok && len(d.own) > 0 {
		cmds = append(cmds, ownership.Assign{Moves: d.own, Cause: ownership.CauseDrain, Rollout: ro.Revision})
	}

	for _, moves := range [][]ownership.Move{d.other, d.back} {
		if len(moves) > 0 {
			cmds = append(cmds, ownership.Assign{Moves: moves, Cause: ownership.CauseDrain})
		}
	}

	return append(cmds, reassign(d.unread, ownership.CauseStop, d.free)...)
}
