package protocol

import (
	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/cluster/ownership"
	"github.com/segue-cluster/segue/internal/view"
)

// tableView translates a shard of a table as a node does.
func tableView(t *ownership.Table, shard segue.ShardID, self view.Peer) view.View {
	s := t.At(shard)
	v := view.View{
		Index: t.Index, Owner: view.Peer{Node: s.Owner, Inc: s.OwnerInc}, Epoch: s.Epoch, Held: s.Hold.Reason != "",
		LastSession: s.LastSession, Recovered: s.LastOutcome == ownership.OutcomeRecovered, Lossy: s.Lost > 0, Known: s.Known,
		Lost: s.Lost, Accepted: s.Accepted,
		Mirror: view.Peer{Node: s.Mirror.Node, Inc: s.Mirror.Inc}, MirrorSession: s.Mirror.Session,
	}

	if m := t.Members[s.Assigned]; t.Serves(s.Assigned, m.Inc) {
		v.Assigned = view.Peer{Node: m.Node, Inc: m.Inc}
	}

	if m := t.Members[s.AssignedMirror]; t.Live(s.AssignedMirror, m.Inc) {
		v.AssignedMirror = view.Peer{Node: m.Node, Inc: m.Inc}
	}

	if q := t.Isolated(shard); q == nil {
		v.Divisible = t.Level >= ownership.LevelQuarantine
	} else if q.Process != "" {
		v.Process, _ = segue.ParseAddress(q.Process)
	}

	if s.Session.ID != 0 {
		v.Session = view.Session{
			ID:   s.Session.ID,
			From: view.Peer{Node: s.Session.From, Inc: s.Session.FromInc}, To: view.Peer{Node: s.Session.To, Inc: s.Session.ToInc},
			Index: s.Session.Index, Bake: s.Session.Bake, Pair: s.Session.Pair,
		}
		other := v.Session.To

		if other == self {
			other = v.Session.From
		}

		v.PartnerAway = !t.Serves(other.Node, other.Inc)
	}

	return v
}
