package protocol

import (
	"slices"
	"strings"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff/internal/retransmit"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
)

// leaderActions: what the leader may do about node x and a shard, by its table
// and by what it knows of leases.
func (w *world) leaderActions(x int, id segue.ShardID, add adder) {
	t := w.top()
	row := t.At(id)
	inc := peer(x).Inc
	out := w.dead[x] || w.expired[x] || (w.cut[x] && w.breaks("lease expiry before fence"))

	if out && t.Live(nodeID(x), inc) && id == 0 {
		add(false, func(w *world) bool { w.fence(x); return true }, "the leader fences %s", nodeName(x))
	}

	fenced, eager := !t.Live(nodeID(x), inc), w.breaks("fence before recover") && (w.dead[x] || w.cut[x])
	if row.Owner != nodeID(x) || (t.Serves(nodeID(x), inc) && !eager) {
		return
	}

	heir, hinc, ok := t.Recoverable(id)
	if !ok && (eager || w.breaks("only a mirror takes over from a suspended owner")) {
		heir, hinc, ok = t.Heir(id)
	}

	if ok && w.connected(1-x) {
		add(false, func(w *world) bool {
			w.commitUnfenced(ownership.Recover{Shard: ownership.ShardEpoch{Shard: id, Epoch: row.Epoch}, To: heir, ToInc: hinc, Known: uint64(len(w.in(t, id)))}, x)

			return true
		}, "the leader recovers shard %d to %s", id, nodeName(1-x))
	} else if !fenced && !eager {
		return // it is waited for
	} else if w.breaks("recover only to a mirror in sync") && x == nodeB && w.connected(nodeA) && row.Session.ID == 0 {
		add(false, func(w *world) bool { w.recoverToFormer(); return true }, "the leader recovers to a FORMER mirror")
	} else if _, _, ok := t.Heir(id); w.plan.storage != ownership.StorageNone && (!ok || w.dead[1-x]) {
		add(false, func(w *world) bool { w.takeOver(x, id); return true }, "the leader looks for a node that can read shard %d", id)
	} else if !ok || w.dead[1-x] {
		add(false, func(w *world) bool {
			if w.duty&(1<<id) != 0 && !w.dead[1-x] && w.top().Live(nodeID(1-x), peer(1-x).Inc) {
				w.fail("I9: the shard is given up although its partner could take over when the owner was fenced")
			}

			if (row.Session.ID == 0 && row.Mirror.Session == 0) || !t.Live(nodeID(1-x), peer(1-x).Inc) || w.dead[1-x] {
				w.giveUp(id)

				return true
			}

			w.fail("I11: the shard is given up although it has an heir")

			return true
		}, "the leader gives shard %d up", id)
	}
}

// giveUp reports a shard as lost, or the one process that was taken out of it.
func (w *world) giveUp(id segue.ShardID) {
	q := w.top().Isolated(id)
	w.gone = w.gone || q == nil

	if q != nil {
		w.reported([]string{q.Process}, nil)
	}
}

// commitUnfenced commits c, with the guard against a live owner turned off if
// the plan says so.
func (w *world) commitUnfenced(c ownership.Command, owner int) {
	t := w.top()
	m := t.Members[nodeID(owner)]

	if m.Fenced || (!w.breaks("fence before recover") && !w.breaks("only a mirror takes over from a suspended owner")) {
		w.commit(c)

		return
	}

	w.commitWith(c, owner, func(m *ownership.Member) { m.Fenced = true })
}

// commitWith commits c against a table with another record of node x.
func (w *world) commitWith(c ownership.Command, x int, change func(m *ownership.Member)) {
	was := w.top().Members[nodeID(x)]
	other := was
	change(&other)

	doctored := w.top().Clone()
	doctored.Members[nodeID(x)] = other

	n := len(w.tables)
	w.tables = append(w.tables, doctored)
	w.commit(c)
	w.tables = slices.Delete(w.tables, n, n+1)

	if len(w.tables) > n {
		w.tables[n].Members[nodeID(x)] = was
	}
}

func unfenced(m *ownership.Member)    { m.Fenced = false }
func unsuspended(m *ownership.Member) { m.Suspended = false }

// recoverToFormer makes node A the owner as if it were the mirror still.
func (w *world) recoverToFormer() {
	doctored := w.top().Clone()
	s := &doctored.Shards[0]
	s.Mirror = ownership.Mirror{Node: nodeID(nodeA), Inc: peer(nodeA).Inc, Session: s.LastSession}

	n := len(w.tables)
	w.tables = append(w.tables, doctored)
	w.commit(ownership.Recover{Shard: ownership.ShardEpoch{Epoch: s.Epoch}, To: nodeID(nodeA), ToInc: peer(nodeA).Inc})
	w.tables = slices.Delete(w.tables, n, n+1)
}

func (w *world) faultActions(x int, add adder) {
	if w.dead[x] {
		return
	}

	upper := nodeName(x)
	lower := strings.ToLower(upper)

	if w.may(upper) {
		add(true, func(w *world) bool { w.faults++; w.die(x); return true }, "CRASH of %s", upper)
	}

	if !w.cut[x] && w.may(lower) {
		add(true, func(w *world) bool { w.faults++; w.cut[x] = true; return true }, "%s is CUT from raft", upper)
	}

	if w.cut[x] {
		if !w.expired[x] {
			add(false, func(w *world) bool { w.expired[x] = true; return true }, "the lease of %s ends", upper)
		}

		add(true, func(w *world) bool {
			w.cut[x] = false
			if w.expired[x] && w.top().Live(nodeID(x), peer(x).Inc) && !w.plan.suspends {
				w.lease(x)
			}

			return true
		}, "%s is HEALED", upper)
	}

	if x == nodeA && !w.dead[nodeB] && w.may("l") {
		for i := range w.stream {
			if w.stream[i].up {
				add(true, func(w *world) bool {
					w.faults++
					w.stream[i] = link{broken: true}

					return true
				}, "the stream of session %d BREAKS", i+1)
				add(true, func(w *world) bool { w.resume(i); return true }, "the stream of session %d breaks and is RESUMED", i+1)
			}
		}
	}
}

// resume lets a stream go on over another connection. Whatever is in flight was
// lost, and is repeated as far as it is kept: then nothing has changed.
func (w *world) resume(i int) {
	l := &w.stream[i]
	whole := true

	for x := range 2 {
		kept := retransmit.Buffer{Limit: 1} // a byte for each frame

		for range l.to[x] {
			kept.Add([]byte{0})
		}

		if !kept.Has(0) {
			whole = false

			if w.breaks("a stream is resumed without a gap") {
				l.to[x] = l.to[x][kept.First:]
			}
		}
	}

	if !whole {
		w.faults++
	}

	if !whole && !w.breaks("a stream is resumed without a gap") {
		*l = link{broken: true}
	}
}
